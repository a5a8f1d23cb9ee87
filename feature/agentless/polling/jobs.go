package polling

import (
	"context"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/job"
)

// GroupsOf returns the tags, the site and the customer of a device, as its signed source gives
// them. They are empty if this machine does not have the source.
func (p *Poller) GroupsOf(device string) job.Machine {
	e := p.store.sourceOf(device)
	if e == nil {
		return job.Machine{}
	}
	return job.Machine{Tags: e.GetTags(), Site: e.GetSite(), Customer: e.GetCustomer()}
}

// Carry keeps the poller program running while it calls use. use gets a stream on which it can
// order the program to carry out actions on devices. The stream breaks when ctx or the program
// ends.
func (p *Poller) Carry(ctx context.Context, use func(job.Program) error) error {
	_, err := withProgram(ctx, p.runner, func(c programClient) (*agentlessv1.Steps, error) {
		stream, err := c.Carry(ctx)
		if err != nil {
			return nil, err
		}
		defer stream.Close() // only the error from use matters
		// The transport ignores ctx while it waits for the next message to send, so close the
		// stream to end that wait.
		defer context.AfterFunc(ctx, func() { _ = stream.CloseSend() })()
		return nil, use(stream)
	})
	return err
}
