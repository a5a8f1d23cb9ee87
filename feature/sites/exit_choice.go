package sites

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"

	"warren/node/plan"
	"warren/node/statedir"
)

// exitChoice is the exit that this machine's owner has chosen, by its name; empty is none.
type exitChoice struct {
	files  statedir.Files
	replan func() error
	name   atomic.Pointer[string]
	// choosing keeps one choice from overtaking another.
	choosing sync.Mutex
}

func (st *Sites) openExitChoice(replan func() error) *exitChoice {
	c := &exitChoice{files: st.machine.Files, replan: replan}
	name, err := st.machine.Files.Exit()
	if err != nil {
		// The node has to start, so that somebody can come and help.
		st.machine.Log.Error("the chosen exit was not read; none is used", "err", err)
	}
	c.name.Store(&name)
	return c
}

// Chosen is the name of the exit.
func (c *exitChoice) Chosen() string { return *c.name.Load() }

// Choose returns when the choice is stored and in force. It turns the exit off even if
// the disk is not writable.
func (c *exitChoice) Choose(ctx context.Context, name string) error {
	c.choosing.Lock()
	defer c.choosing.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	err := c.files.SaveExit(name)
	if err == nil || name == "" {
		c.name.Store(&name)
	}
	return cmp.Or(err, c.replan())
}

// wantExit puts the choice into the plan. A gateway needs its own uplink.
func (st *Sites) wantExit(self *plan.Self) {
	if record, _ := st.machine.Trust().Device(self.ID); !record.IsGateway() {
		self.Exit = st.exit.Chosen()
	}
}
