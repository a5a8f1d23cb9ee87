package sites

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"

	"warren/node/plan"
	"warren/node/statedir"
)

// exitChoice stores the name of the exit that this machine's owner has chosen. The empty name means
// no exit.
type exitChoice struct {
	files  statedir.Files
	replan func() error
	name   atomic.Pointer[string]
	// chooseMu serialises calls of Choose.
	chooseMu sync.Mutex
}

func (st *Sites) loadExitChoice(replan func() error) *exitChoice {
	c := &exitChoice{files: st.machine.Files, replan: replan}
	name, err := st.machine.Files.Exit()
	if err != nil {
		// The node has to start anyway, so that a technician can reach it and help.
		st.machine.Log.Error("the chosen exit was not read; none is used", "err", err)
	}
	c.name.Store(&name)
	return c
}

// Chosen returns the name of the chosen exit, or "" if there is none.
func (c *exitChoice) Chosen() string { return *c.name.Load() }

// Choose stores the choice and returns once it is in force. The empty name turns the exit off, even
// if the disk is not writable.
func (c *exitChoice) Choose(ctx context.Context, name string) error {
	c.chooseMu.Lock()
	defer c.chooseMu.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}

	err := c.files.SaveExit(name)
	if err == nil || name == "" {
		c.name.Store(&name)
	}
	return cmp.Or(err, c.replan())
}

// addExitToPlan puts the chosen exit into the input of this machine's plan. A gateway uses no exit,
// because it needs its own uplink.
func (st *Sites) addExitToPlan(self *plan.Self) {
	if record, _ := st.machine.Trust().Device(self.ID); !record.IsGateway() {
		self.Exit = st.exit.Chosen()
	}
}
