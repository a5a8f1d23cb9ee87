//go:build linux

package system

import (
	"io"
	"strings"
	"testing"

	"warren/internal/testing/waittest"
)

func (s *talk) shows(text string) {
	s.t.Helper()
	until(s.t, timeout, "the verb prints "+text, func() bool { return strings.Contains(s.Output(), text) })
}

func (s *talk) types(line string) {
	s.t.Helper()
	if _, err := io.WriteString(s.in, line+"\n"); err != nil {
		s.t.Fatalf("the terminal ended: %v\n%s", err, s.Output())
	}
	s.shows(line)
}

// opensTerminal starts the only terminal of its technician, and gives its ID.
func (o *daemon) opensTerminal(device string) (*talk, string) {
	o.mesh.t.Helper()
	s := o.talkThrough("shell", device, "-t", "--", "cat")
	s.types("first words")
	return s, read[[]struct{ ID string }](o, "shell", device, "--list")[0].ID
}

func TestRecordingsNameTheColleagueWhoseWorkTheyShow(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	anna, till := m.join(hq, "anna", "--role", "technician", "--admin"), m.join(hq, "till")
	policy := m.file("policy", `{"grants": [
		{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"], "users": ["*", "root"]},
		{"src": ["owner"], "dst": ["till"], "verbs": ["shell"], "users": ["*", "root"], "record": "required"}]}`)
	hq.succeeds("policy", "apply", policy)
	agree(t, hq, anna, till)
	anna.must("ping", "till")
	terminal, id := anna.opensTerminal("till")
	watcher := hq.talkThrough("sessions", "watch", id)
	watcher.shows("first words")
	watcher.shows("recorded")
	terminal.shows("owner is watching this terminal")
	terminal.types("later words")
	hq.must("sessions", "hand-over", id, "--to", "owner")
	terminal = hq.talkThrough("shell", "till", "--resume", id)
	terminal.types("last words")
	hq.must("sessions", "end", id)
	watcher.shows("The terminal was ended")

	// Both recordings show anna's words, and say that they are hers.
	hq.prints("owner, watching anna", "sessions", "recordings", "--search", "first words")
	hq.prints("owner, after anna", "sessions", "recordings", "--search", "first words")
}
