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

// releaseWait is how long a command that is exiting waits for the node to release its ports.
const releaseWait = 2 * time.Second

// Follower lets a CLI command run forwards in the local node and follow their events.
type Follower struct {
	Node warrenv1connect.ForwardServiceClient
	// Started is called once, when all forwards are listening.
	Started func([]*warrenv1.Forward) error
	// Event is called for each event after Started.
	Event func(*warrenv1.ForwardEvent)
}

// Run runs the forwards until one of them ends, or until ctx ends, in which case it returns nil. If
// the node restarts, Run resumes the forwards on the same ports.
func (f Follower) Run(ctx context.Context, list []*warrenv1.Forward) error {
	// started is nil until f.Started has succeeded. It keeps its value across reconnections, so
	// f.Started is not called again.
	var started []*warrenv1.Forward
	// follow asks the node to run the forwards in list, and passes on their events until the stream
	// ends. It is called again for each attempt to reconnect.
	follow := func(ctx context.Context) error {
		events, err := rpc.Open(f.Node.Run(ctx, &warrenv1.ForwardList{Forwards: list}))
		if err != nil {
			return err
		}
		defer events.Close()

		// hasReceived is true once this attempt has handled an event.
		hasReceived := false
		for ; events.Receive(); hasReceived = true {
			if started != nil {
				f.Event(events.Msg())
				continue
			}
			// The very first event has the forwards' IDs and ports. It replaces list, so that the
			// next call of follow asks the node to resume the same forwards.
			list = events.Msg().GetForwards()
			if err := f.Started(list); err != nil {
				return err
			}
			started = list
		}

		// A stream that ends without an error counts as the node having stopped. Only an attempt
		// that has received an event warns, so failed reconnections do not repeat the warning.
		err = cmp.Or(events.Err(), error(errStopped))
		if hasReceived && ctx.Err() == nil && client.Interrupted(err) {
			f.Event(&warrenv1.ForwardEvent{Warning: errStopped.Error() + "; waiting for it to start again"})
		}
		return err
	}

	// Reconnect only if the forwards have started once; an earlier failure is returned. The timeout
	// of 0 means that Reconnect retries without a time limit.
	err := follow(ctx)
	if started != nil && client.Interrupted(err) {
		err = client.Reconnect(ctx, 0, follow)
	}

	if ctx.Err() == nil {
		return err
	}

	// End the forwards explicitly, so that their ports are free when the command exits.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseWait)
	defer cancel()
	for _, forward := range started {
		// The forward ends even if this call fails.
		_, _ = f.Node.End(ctx, &warrenv1.EndForwardRequest{Id: forward.GetId()})
	}
	return nil
}
