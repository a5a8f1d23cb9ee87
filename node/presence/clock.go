package presence

import (
	"context"
	"fmt"
	"net"
	"time"

	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/node/client"
	"warren/node/fault"
)

// clockWait bounds the question for a machine's time.
const clockWait = 2 * time.Second

// WithClock asks a device for the time, and adds it to the device's refusal if the clocks differ.
// It also works with older devices, and with those that give no reason.
func (t *Tracker) WithClock(ctx context.Context, d trust.Device, refusal error) error {
	if d.ID == t.cfg.Self {
		return refusal
	}
	ctx, cancel := context.WithTimeout(ctx, clockWait)
	defer cancel()

	there, err := client.PeerTime(ctx, func(ctx context.Context) (net.Conn, error) { return t.Dial(ctx, d) })
	if err != nil || there.Offset.Abs() <= policy.Tolerance {
		return t.withOwnClock(fault.Of(refusal))
	}

	f := fault.Of(refusal)
	named := withReading(f, d.Name, time.Now().Add(there.Offset))
	if f.Said.Code != fault.OfferRefused { // the policy is the likelier cause
		named.Hint = f.Hint
		named.Said = f.Said
	}
	return named
}

// WithStatedClock is WithClock for a device that does not answer, as when all its peers have expired
// by its clock. It goes by the time at which the device has signed its endpoints.
func (t *Tracker) WithStatedClock(d trust.Device, offline *fault.Error) *fault.Error {
	stated, ok := t.cfg.View.Facts().Endpoints(d.ID)
	if !ok || !Misdated(d, stated.Time) {
		return offline
	}
	return withReading(offline, d.Name, stated.Time).Try("if the machine is on, " + fault.SetClock)
}

// Misdated tells that a statement of d lies in the future, or before its membership.
func Misdated(d trust.Device, stated time.Time) bool {
	return time.Until(stated) > trust.ClockSkew || d.NotBefore.Sub(stated) > trust.ClockSkew
}

// withOwnClock adds to a refusal that this machine's clock is before its log, if it is.
func (t *Tracker) withOwnClock(f *fault.Error) *fault.Error {
	if !policy.ClockOf(t.cfg.View.Now().Log, time.Now()).Behind() {
		return f
	}
	out := *f
	out.Message += "; this machine's clock is before its trust log, which stops all access that has an end (see warren status)"
	return &out
}

func withReading(f *fault.Error, device string, reading time.Time) *fault.Error {
	there := fault.ClockReading(reading)
	here := fault.ClockReading(time.Now())
	out := f.Try(fault.SetClock).Says(fault.WrongClock, device, there, here)
	out.Message += fmt.Sprintf("; the clock of %s showed %s, and this machine's shows %s", device, there, here)
	return out
}
