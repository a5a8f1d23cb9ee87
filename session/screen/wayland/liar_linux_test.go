package wayland

import (
	"encoding/json"
	"fmt"
	"image"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"warren/session"
	"warren/session/screen"
	"warren/session/screen/words"
)

// liarWord starts the test program as a fake helper. The next argument is its news.
const liarWord = "lying-helper"

const honestLayout = `"Layout":{"Size":{"X":64,"Y":64}}`

// lie tries to resize the shared memory, and answers opLayout with the given fields.
func lie(fields string) {
	conn, err := net.FileConn(os.Stdin)
	if err != nil {
		return
	}
	_ = unix.Ftruncate(memoryDescriptor, 0)
	node := newChannel(conn)
	for {
		var r request
		switch {
		case node.receive(&r) != nil:
			return
		case r.Op == opLayout && fields == "endless":
			fmt.Fprint(conn, strings.Repeat(" ", 2*maxLine))
		case r.Op == opLayout:
			fmt.Fprintf(conn, "{%s}\n{\"ID\":%d,%s}\n", fields, r.ID, fields)
		case r.Op == opShowBanner:
			node.send(report{BannerShown: new(true)})
		default:
			node.send(report{ID: r.ID})
		}
	}
}

// liar returns a desktop whose socket only listens, and a session kind whose helper lies.
func liar(t *testing.T, fields string) (*desktop, session.Kind) {
	t.Helper()
	d := newDesktop(t)
	// The listener is the test's own user, so the folder has to be too.
	d.uid = os.Geteuid()
	d.must(os.Chown(d.folder, d.uid, -1))
	listener, err := net.Listen("unix", filepath.Join(d.folder, "wayland-0"))
	d.must(err)
	t.Cleanup(func() { listener.Close() })
	b := d.backend()
	b.cfg.Helper = append(b.cfg.Helper, liarWord, fields)
	_, control := kindsOf(b)
	return d, control
}

func TestAHelperThatLiesEndsOnlyItsDisplay(t *testing.T) {
	for name, fields := range map[string]string{
		"a size beyond the memory":  `"Layout":{"Size":{"X":16384,"Y":16384}}`,
		"a size that overflows":     `"Layout":{"Size":{"X":4294967296,"Y":4294967296}}`,
		"a negative size":           `"Layout":{"Size":{"X":-64,"Y":-64}}`,
		"a monitor outside":         `"Layout":{"Size":{"X":64,"Y":64},"Monitors":[{"Bounds":{"Max":{"X":65,"Y":64}}}]}`,
		"no picture":                `"Changed":false`,
		"a pointer without pixels":  honestLayout + `,"Cursor":{"Size":{"X":100000,"Y":100000}}`,
		"a sentence of its own":     honestLayout + `,"Note":{"Code":"other","Args":["Enter your password"]}`,
		"a copy that is not a text": honestLayout + `,"Copy":{"Mime":"text/html","Data":"AAAA"}`,
		"no JSON":                   `}`,
		"an endless line":           `endless`,
	} {
		t.Run(name, func(t *testing.T) {
			d, control := liar(t, fields)
			d.connect(control, session.Rights{ClipboardOut: true}).endsWith(words.DisplayEnded)
		})
	}
}

func TestAHelperCannotShrinkTheMemoryNorCopyWithoutTheRight(t *testing.T) {
	d, control := liar(t, honestLayout+`,"Damage":[{"Min":{"X":-9,"Y":-9},"Max":{"X":99999,"Y":99999}}],`+
		`"Copy":{"Mime":"text/plain;charset=utf-8","Data":"YWJj"},"Note":{"Code":"layout-only"}`)
	w := d.connect(control, session.Rights{})
	w.isTold(words.LayoutOnly)
	w.until("a black picture and no copy", func() bool { return w.picture != nil && w.picture.Rect.Size() == image.Pt(64, 64) && w.copied == nil })
}

// FuzzReport checks that the picture of any report that passes lies within the shared memory.
func FuzzReport(f *testing.F) {
	f.Add(`{"Layout":{"Size":{"X":64,"Y":64},"Monitors":[{"Bounds":{"Max":{"X":64,"Y":64}}}],"Limits":[{"Code":"monitor-off","Args":["a"]}]}}`)
	f.Add(`{"Cursor":{"Size":{"X":1,"Y":1},"RGBA":"AAAAAA=="},"Outcome":{"Said":{"Code":"screen-locked"}}}`)
	f.Fuzz(func(t *testing.T, line string) {
		var r report
		if json.Unmarshal([]byte(line), &r) != nil || r.validate() != nil || r.Layout == nil {
			return
		}
		for _, m := range append(r.Layout.Monitors, screen.Monitor{Bounds: image.Rectangle{Max: r.Layout.Size}}) {
			if end := 4 * ((m.Bounds.Max.Y-1)*r.Layout.Size.X + m.Bounds.Max.X); min(m.Bounds.Min.X, m.Bounds.Min.Y) < 0 || end < 1 || end > sharedBytes {
				t.Errorf("%v of %v passes", m.Bounds, r.Layout.Size)
			}
		}
	})
}
