package forwards

import (
	"cmp"
	"context"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/internal/rpc"
	"warren/node/client"
)

// releaseWait is how long a command that ends waits for its ports to be free.
const releaseWait = 2 * time.Second

// Follower is a command that runs forwards in its node.
type Follower struct {
	Node warrenv1connect.ForwardServiceClient
	// Started is called once, when all forwards listen.
	Started func([]*warrenv1.Forward) error
	// Event is told what happens from then on.
	Event func(*warrenv1.ForwardEvent)
}

// Run runs the forwards until ctx ends, which is no error, or until one of them
// ends. When the node restarts, it resumes them on the same ports.
func (f Follower) Run(ctx context.Context, list []*warrenv1.Forward) error {
	var started []*warrenv1.Forward
	follow := func(ctx context.Context) error {
		events, err := rpc.Open(f.Node.Run(ctx, &warrenv1.ForwardList{Forwards: list}))
		if err != nil {
			return err
		}
		defer events.Close()
		heard := false
		for ; events.Receive(); heard = true {
			if started != nil {
				f.Event(events.Msg())
				continue
			}
			list = events.Msg().GetForwards()
			if err := f.Started(list); err != nil {
				return err
			}
			started = list
		}
		err = cmp.Or(events.Err(), error(errStopped))
		if heard && ctx.Err() == nil && client.Interrupted(err) {
			f.Event(&warrenv1.ForwardEvent{Warning: errStopped.Error() + "; waiting for it to start again"})
		}
		return err
	}
	err := follow(ctx)
	if started != nil && client.Interrupted(err) {
		err = client.Reconnect(ctx, 0, follow)
	}
	if ctx.Err() == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseWait)
	defer cancel()
	for _, one := range started {
		_, _ = f.Node.End(ctx, &warrenv1.EndForwardRequest{Id: one.GetId()}) // it is ending anyway
	}
	return nil
}
