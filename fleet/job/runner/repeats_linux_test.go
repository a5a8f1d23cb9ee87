package runner

import (
	"fmt"
	"strings"
	"testing"

	jobv1 "warren/api/warren/job/v1"
	"warren/internal/testing/waittest"
)

// awaitLogged waits until the audit log has been told exactly this, and forgets it. A star marks what is routine.
func (m *machine) awaitLogged(want string) {
	m.t.Helper()
	waittest.Until(m.t, "the audit log has: "+want, func() bool {
		m.heard.Lock()
		defer m.heard.Unlock()
		var words []string
		for _, n := range m.notes {
			outcome, _, _ := strings.Cut(n.What, ":")
			word := map[NoteKind]string{Opened: "opened", Ended: outcome, Noted: fmt.Sprint(n.Repeats.GetCount())}[n.Kind]
			if n.Routine {
				word += "*"
			}
			if !n.Unlogged {
				words = append(words, word)
			}
		}
		if strings.Join(words, " ") != want {
			return false
		}
		m.notes = nil
		return true
	})
}

func TestOnlyUnchangedRepeatsAreCounted(t *testing.T) {
	m, _ := machineWithLog(t)
	j := m.sign("test ! -e broken", when(&jobv1.Schedule{Every: "0 14-19 * * *"}), standing)
	m.hand(j, 0)
	runs := 0
	runAt := func(date int, hours ...int) {
		for _, hour := range hours {
			m.at(day(date, hour, 0))
			runs++
			m.end(j, runs)
		}
	}

	runAt(1, 14, 15)
	m.restart()
	runAt(1, 16)
	m.awaitLogged("opened done")
	m.write("broken", "")
	runAt(1, 17, 18, 19)
	m.awaitLogged("2* opened* failed*")
	m.at(day(2, 13, 0))
	m.awaitLogged("2*")

	runAt(2, 14)
	must(0, m.cancelAs(anna, j))
	m.awaitLogged("1*")
}

func TestEachRunOfADailyJobIsNoted(t *testing.T) {
	m, _ := machineWithLog(t)
	j := m.sign("true", nightly(), standing)
	m.hand(j, 0)
	m.at(day(2, 3, 0))
	m.awaitLogged("opened done")
	for missed := range 2 {
		m.at(day(3+missed, 12, 0))
		m.end(j, 2+missed)
	}
	m.at(day(5, 3, 0))
	m.awaitLogged("opened* done*")
}
