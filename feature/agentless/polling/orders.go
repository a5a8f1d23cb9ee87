package polling

import (
	"context"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/job"
)

// GroupsOf returns the tags, the site and the customer in the signed source of a device.
func (p *Poller) GroupsOf(device string) job.Machine {
	e := p.store.sourceOf(device)
	if e == nil {
		return job.Machine{}
	}
	return job.Machine{Tags: e.GetTags(), Site: e.GetSite(), Customer: e.GetCustomer()}
}

// Carry keeps the poller program running, and calls use with a stream on which to give it orders.
// The stream breaks when ctx or the program ends.
func (p *Poller) Carry(ctx context.Context, use func(job.Program) error) error {
	_, err := withProgram(ctx, p.runner, func(c program) (*agentlessv1.Steps, error) {
		stream, err := c.Carry(ctx)
		if err != nil {
			return nil, err
		}
		defer stream.Close() // the error that counts comes from use
		// The transport does not look at ctx while it waits for the next message to send.
		defer context.AfterFunc(ctx, func() { _ = stream.CloseSend() })()
		return nil, use(stream)
	})
	return err
}
