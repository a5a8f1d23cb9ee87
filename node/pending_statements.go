package node

import (
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
)

const (
	// The newest maxPendingStatements are kept, each for pendingStatementLifetime.
	maxPendingStatements     = 64
	pendingStatementLifetime = time.Minute
)

// pendingStatements holds signed statements that arrive before their signer's membership record. A
// newly admitted machine sends its keys to one controller, and gossip reaches the others before
// Raft does. If the statements were dropped, they would only come again with gossip's next
// push/pull, half a minute later.
type pendingStatements struct {
	mu         sync.Mutex
	statements []pendingStatement
}

type pendingStatement struct {
	statement *warrenv1.Statement
	at        time.Time
}

func (p *pendingStatements) add(s pendingStatement) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.statements = append(p.statements, s)
	if over := len(p.statements) - maxPendingStatements; over > 0 {
		p.statements = p.statements[over:]
	}
}

// takeAll empties the list and returns the statements that have not expired.
func (p *pendingStatements) takeAll(now time.Time) []pendingStatement {
	p.mu.Lock()
	defer p.mu.Unlock()

	var out []pendingStatement
	for _, s := range p.statements {
		if now.Sub(s.at) < pendingStatementLifetime {
			out = append(out, s)
		}
	}

	p.statements = nil
	return out
}
