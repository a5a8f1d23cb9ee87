package restic

import (
	"strings"
	"testing"
	"unicode/utf8"
)

// restic reports a shadow copy that has failed as an error, and then exits with 0.
func TestComplaintsAreKeptAlsoWhenLinesArriveInPieces(t *testing.T) {
	var said stderrSummary
	w := &lineWriter{onLine: said.addLine}
	for _, b := range []byte(`{"message_type":"error","error":{"message":"failed to create snapshot:\n VSS_E_BAD_STATE"},"during":"archival","item":"C:\\"}
a warning
{"message_type":"error","error":{"message":"open /srv/a: permission denied"},"item":"/srv/a"}
`) {
		if _, err := w.Write([]byte{b}); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := said.String(), `C:\: failed to create snapshot: VSS_E_BAD_STATE (and 1 more errors)`; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSnapshotPath(t *testing.T) {
	for path, want := range map[string]string{`c:\Users\Zofia\`: "/C/Users/Zofia", "D:": "/D", "/srv//a/../b/": "/srv/b", "shop.sql": "/shop.sql", `/a\b`: `/a\b`} {
		if got := SnapshotPath(path); got != want {
			t.Errorf("%q is %q, want %q", path, got, want)
		}
	}
}

func FuzzComplaints(f *testing.F) {
	f.Fuzz(func(t *testing.T, line []byte, path string) {
		var said stderrSummary
		_ = said.addLine(line)
		if text := said.String() + said.lastNotice; !utf8.ValidString(text) || utf8.RuneCountInString(text) > maxErrorLength {
			t.Errorf("%q has become %q", line, text)
		}
		if got := SnapshotPath(path); !strings.HasPrefix(got, "/") || SnapshotPath(got) != got {
			t.Errorf("%q has become %q", path, got)
		}
	})
}

func TestAFileThatWasJustDeletedIsNoComplaint(t *testing.T) {
	var said stderrSummary
	for i := range maxVanished + 1 {
		if said.String() != "" {
			t.Fatalf("after %d files: %s", i, &said)
		}
		_ = said.addLine([]byte(`{"message_type":"error","error":{"message":"lstat /spool/m1: no such file or directory"},"during":"archival","item":"/spool/m1"}`))
	}
	if said.String() == "" {
		t.Error("a whole disk may vanish unnoticed")
	}
}
