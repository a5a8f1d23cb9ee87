package node

import (
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
)

func TestEarlyStatementsWaitForTheRecord(t *testing.T) {
	t.Parallel()
	var e pendingStatements
	now := time.Now()
	old := pendingStatement{&warrenv1.Statement{Type: "old"}, now.Add(-pendingStatementLifetime)}
	e.add(old)
	for range maxPendingStatements - 1 {
		e.add(pendingStatement{&warrenv1.Statement{Type: "new"}, now})
	}
	if got := e.takeAll(now); len(got) != maxPendingStatements-1 {
		t.Errorf("%d wait, want %d: the old one is too old", len(got), maxPendingStatements-1)
	}
	if got := e.takeAll(now); len(got) != 0 {
		t.Errorf("%d wait twice", len(got))
	}
	for range 10 * maxPendingStatements {
		e.add(pendingStatement{&warrenv1.Statement{}, now})
	}
	if got := e.takeAll(now); len(got) != maxPendingStatements {
		t.Errorf("%d wait, want at most %d", len(got), maxPendingStatements)
	}
}
