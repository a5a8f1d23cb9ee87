//go:build linux || darwin

package filecopy

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// fakeDevice plays a script and then vanishes.
type fakeDevice struct {
	io.ReadCloser
	io.Writer
}

func (s script) device() fakeDevice { return fakeDevice{io.NopCloser(bytes.NewReader(s)), io.Discard} }

// confined gives play a job that asks for "d", and fails if anything else changes.
func confined(t *testing.T, play func(job Job, outside string)) {
	top := t.TempDir()
	out := top + "/a/b/c/out"
	create(t, out+"/d/", out+"/other", top+"/a/b/c/victim")
	look := func() (all []string) {
		check(t, filepath.Walk(top, func(path string, info fs.FileInfo, err error) error {
			switch {
			case err != nil: // a folder that was given no permissions
			case isSpecial(info) || info.Mode()&(fs.ModeSetuid|fs.ModeSetgid) != 0:
				t.Errorf("%q is %v", path, info.Mode())
			case strings.HasPrefix(path+"/", out+"/d/"):
				if info.IsDir() {
					return os.Chmod(path, 0o700)
				}
			default:
				all = append(all, fmt.Sprintln(path, info.Mode(), info.Size(), info.ModTime()))
			}
			return nil
		}))
		return all
	}
	before := fmt.Sprint(look())
	play(Job{Sources: []string{"d"}, Target: out, Recursive: true}, filepath.Dir(out))
	if after := fmt.Sprint(look()); after != before {
		t.Errorf("before:\n%s\nafter:\n%s", before, after)
	}
}

func TestHostileEntries(t *testing.T) {
	confined(t, func(job Job, outside string) {
		paths := []string{"..", ".", "", "../other", "../..", "../../victim", outside, outside + "/victim", "x/victim", "x/", "a\x00b", `..\other`, "PROGRA~1", "NUL", strings.Repeat("l", 256), strings.Repeat("l", 5000)}
		random := rand.New(rand.NewPCG(19, 0))
		var written int64
		for i := range 1000 {
			path, name := paths[random.IntN(len(paths))], fmt.Sprint(i)
			s := script{}.enter("d").link("x", outside)
			switch i % 8 {
			case 0:
				s = s.file(path)
			case 1:
				s = s.enter(path).file("victim").bare(frameLeave)
			case 2:
				s = s.link(path, outside)
			case 3:
				s = s.link(name, path).file(name)
			case 4:
				s = s.link(name, path).enter(name).file("victim").bare(frameLeave)
			case 5:
				s = s.offer(name).link(name, path).contents()
			case 6:
				s = s.file(name).link(hiddenName(name, name), path).file(name)
			case 7:
				s = s.bare(frameLeave).file(path)
			}
			status, _ := s.bare(frameLeave).bare(frameDone).play(t, job)
			written += status.Files
		}
		if written < 400 {
			t.Errorf("only %d files were written: the scripts do not get far enough", written)
		}
	})
}

// The first cases are scp's CVE-2019-6111 and CVE-2018-20685.
func TestOnlyWhatWasAskedFor(t *testing.T) {
	for name, c := range map[string]struct {
		source, target string
		recursive      bool
		says           script
		want           string
	}{
		"an extra file":         {"a", ".", false, script{}.file("a").file(".bashrc"), "a"},
		"the target itself":     {".*", ".", true, script{}.enter(".").file("a"), ""},
		"outside the pattern":   {"*.log", ".", false, script{}.file("a.log").file("a.sh"), "a.log"},
		"a hidden file":         {"*", ".", false, script{}.file(".bashrc"), ""},
		"a folder without -r":   {"a", ".", false, script{}.enter("a"), ""},
		"two for one name":      {"*", "new", false, script{}.file("a").link("b", "x"), "new"},
		"above the target":      {"a", ".", true, script{}.bare(frameLeave), ""},
		"endless offers":        {"a", ".", false, bytes.Repeat(script{}.offer("a"), fileWindow+1), ""},
		"endless open folders":  {"*", ".", true, append(script{}.offer("a"), bytes.Repeat(script{}.enter("d").bare(frameLeave), folderWindow+1)...), "d/"},
		"an oversized frame":    {"a", ".", false, script{byte(frameData), 255, 255, 255, 255}, ""},
		"contents from nowhere": {"a", ".", false, script{}.contents(), ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			_, refused := c.says.play(t, Job{Sources: []string{c.source}, Target: c.target, Recursive: c.recursive})
			if got := listing(t, "."); got != c.want || !refused {
				t.Errorf("wrote %q, want %q; refused: %v", got, c.want, refused)
			}
		})
	}
}

func TestNextAttemptDoesNotFollowAPlantedLink(t *testing.T) {
	t.Chdir(t.TempDir())
	create(t, "keys", "private/")
	c := recursive("keys", "copy")
	if _, err := c.Run(t.Context(), script{}.link("keys", "private").device(), nil); err == nil || !isFolder("copy") {
		t.Fatalf("the first attempt gave %v and left %q", err, listing(t, "."))
	}
	routes["download"].copies(t, c, nil, InTheWay)
	if got := listing(t, "."); got != "copy@ keys private/" {
		t.Errorf("got %q", got)
	}
}

func TestReceiverCannotSendFiles(t *testing.T) {
	_, err := recursive(t.TempDir(), "x").Run(t.Context(), nil, script{}.file("a").device())
	if !errors.Is(err, ErrProtocol) {
		t.Errorf("got %v", err)
	}
}

func FuzzReceive(f *testing.F) {
	f.Add([]byte(script{}.enter("d").file("a").link("l", "..").enter("l").file("other").bare(frameLeave).bare(frameLeave).bare(frameDone)))
	f.Add([]byte(script{}.enter("d").file("a").offer("a").bare(frameKeep).bare(frameDrop)))
	f.Fuzz(func(t *testing.T, b []byte) {
		confined(t, func(job Job, _ string) { script(b).play(t, job) })
	})
}

func FuzzReplies(f *testing.F) {
	f.Add([]byte(script{}.with(func(w *frameWriter) {
		w.begin(frameReady).putNumber(1).putText("").end()
		answer{state: hasPart, length: 3}.writeFrame(w)
		Status{Files: 1}.writeFrame(w)
		Failure{Path: "a"}.writeFrame(w)
	}).bare(frameDone)))
	source := f.TempDir() + "/a"
	create(f, source)
	f.Fuzz(func(t *testing.T, b []byte) {
		got, _ := recursive(source, "x").Run(t.Context(), nil, script(b).device())
		if len(got.Failures) > maxListed || got.Bytes < 0 {
			t.Errorf("result %+v", got)
		}
	})
}

func FuzzOrder(f *testing.F) {
	f.Add([]byte(script{}.with(func(w *frameWriter) { _ = endpointJob{Job: recursive("a", "b").Job}.writeFrames(w) })))
	f.Fuzz(func(t *testing.T, b []byte) {
		if o, err := readEndpointJob(newFrameReader(bytes.NewReader(b))); err == nil {
			check(t, o.Validate())
		}
	})
}
