package shell

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/shellword"
	"warren/session"
	"warren/session/sessiontest"
)

// recorded passes frames through a recorded stream, each in the direction of its kind.
func recorded(t *testing.T, asked request, frames ...frame) (events []sessiontest.Recorded, cut bool) {
	t.Helper()
	technician, device, end := sessiontest.Pipe()
	defer end()
	recorder := &sessiontest.Recorder{}
	device = recordStream(device, recorder, asked)
	for _, f := range frames {
		from, to := device, technician
		if f.kind == frameStdin || f.kind == frameResize {
			from, to = technician, device
		}
		if err := from.Send(t.Context(), f.encode()); err != nil {
			t.Fatal(err)
		}
		if got, err := to.Receive(t.Context()); err != nil || !bytes.Equal(got, f.encode()) {
			t.Fatalf("a frame of type %d arrives as %.40q: %v", f.kind, got, err)
		}
	}
	return recorder.Events()
}

func TestOutputAndSizesAreRecordedButNeitherInputNorTheClipboard(t *testing.T) {
	events, _ := recorded(t, request{terminal: true, columns: 80, rows: 24, argv: []string{"sudo", "vim", "a b"}},
		frame{kind: frameStdout, data: []byte("Password:")},
		frame{kind: frameStdin, data: []byte("hunter2\r")},
		frame{kind: frameResize, columns: 100, rows: 30},
		frame{kind: frameStdout, data: []byte("\x1b]52;c;aHVudGVyMg==\a")},
	)
	var got []string
	for _, e := range events {
		got = append(got, fmt.Sprint(e.Kind, " ", string(e.Data)))
	}
	if want := []string{"2 80x24", "3 sudo vim " + shellword.Quote("a b"), "1 Password:", "2 100x30", "1 \x1b]52;\a"}; !slices.Equal(got, want) {
		t.Errorf("it records %q, want %q", got, want)
	}
}

func TestAWatchersRecordingHasTheOwnersSize(t *testing.T) {
	state, _ := decodeFrame(stateFrame(&warrenv1.TerminalState{Columns: 132, Rows: 43}))
	events, _ := recorded(t, request{terminal: true, watch: true, columns: 80, rows: 24}, state, frame{kind: frameResize, columns: 40, rows: 10})
	if len(events) != 1 || string(events[0].Data) != "132x43" {
		t.Errorf("it records %+v", events)
	}
}

func TestAPaintedScreenHasFewSeekPoints(t *testing.T) {
	piece := frame{kind: frameStdout, data: bytes.Repeat([]byte("x"), 8<<10)}
	frames := append([]frame{{kind: frameStdout, data: []byte("header\x1b[2;24r")}}, slices.Repeat([]frame{piece}, 150)...)
	events, _ := recorded(t, request{terminal: true, columns: 80, rows: 24}, frames...)
	if points := slices.DeleteFunc(events, func(e sessiontest.Recorded) bool { return !e.Seek }); len(points) != 1 {
		t.Errorf("1.2 MiB in a scroll region have %d seek points", len(points))
	}
}

func TestOnlyACommandIsCutAfterOneMiB(t *testing.T) {
	piece := frame{kind: frameStdout, data: bytes.Repeat([]byte("x"), 8<<10)}
	for _, c := range []struct {
		terminal bool
		pieces   int
		want     string
	}{
		{false, 128, strings.Repeat("x", 1<<20)},
		{false, 200, strings.Repeat("x", 1<<20) + cutNotice},
		{true, 200, strings.Repeat("x", 200<<13)},
	} {
		events, cut := recorded(t, request{terminal: c.terminal, columns: 80, rows: 24}, slices.Repeat([]frame{piece}, c.pieces)...)
		var output []byte
		points := 0
		for _, e := range events {
			if e.Kind == session.EventOutput {
				output = append(output, e.Data...)
			}
			if e.Seek && string(e.Data) == "80x24" {
				points++
			}
		}
		if string(output) != c.want || cut != strings.HasSuffix(c.want, cutNotice) || points < 3 {
			t.Errorf("terminal %v, %d pieces: %d bytes with %d seek points, cut %v", c.terminal, c.pieces, len(output), points, cut)
		}
	}
}
