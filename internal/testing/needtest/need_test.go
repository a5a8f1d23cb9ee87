package needtest

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

// fakeTest notes how it was ended.
type fakeTest struct {
	testing.TB
	end string
}

func (f *fakeTest) Fatalf(string, ...any) { f.end = "failed"; runtime.Goexit() }
func (f *fakeTest) Skipf(string, ...any)  { f.end = "skipped"; runtime.Goexit() }

func TestAMissingProgramSkipsOrFails(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, all   string
		programs    []string
		end, listed string
	}{
		{"installed", "1", []string{self}, "", ""},
		{"make test", "", []string{"no-such-one", self, "/no/such/other"}, "skipped", "earlier\nno-such-one\nother\n"},
		{"make full", "1", []string{"no-such-one"}, "failed", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "missing")
			if err := os.WriteFile(file, []byte("earlier\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			t.Setenv("WARREN_TEST_MISSING", file)
			t.Setenv("WARREN_TEST_ALL", c.all)
			f, ended := &fakeTest{TB: t}, make(chan struct{})
			go func() {
				defer close(ended)
				Programs(f, c.programs...)
			}()
			<-ended
			if c.listed == "" {
				c.listed = "earlier\n"
			}
			if listed, err := os.ReadFile(file); err != nil || f.end != c.end || string(listed) != c.listed {
				t.Errorf("ended %q and listed %q (%v), want %q and %q", f.end, listed, err, c.end, c.listed)
			}
		})
	}
}
