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

// clockTimeout bounds the request for another machine's time.
const clockTimeout = 2 * time.Second

// WithClock explains a refusal that a wrong clock may have caused. It asks the device for its time,
// and adds that to the error if the clocks differ. It also works with devices that state no reason.
func (t *Tracker) WithClock(ctx context.Context, d trust.Device, refusal error) error {
	if d.ID == t.cfg.Self {
		return refusal
	}

	ctx, cancel := context.WithTimeout(ctx, clockTimeout)
	defer cancel()

	remote, err := client.PeerTime(ctx, func(ctx context.Context) (net.Conn, error) { return t.Dial(ctx, d) })
	if err != nil || remote.Offset.Abs() <= policy.Tolerance {
		return t.withOwnClock(fault.Of(refusal))
	}

	f := fault.Of(refusal)
	explained := withReading(f, d.Name, time.Now().Add(remote.Offset))
	// Advise setting the clock only if the device could not verify the session request. After any
	// other refusal the policy is the likelier cause, so keep its hint and message code (Said).
	if f.Said.Code != fault.OfferRefused {
		explained.Hint = f.Hint
		explained.Said = f.Said
	}
	return explained
}

// WithStatedClock adds a note to an offline error if the device's clock seems wrong. Such a device
// stops responding when all its peers have expired by its clock. It cannot be asked, so this uses
// the time in its last signed announcement of its addresses.
func (t *Tracker) WithStatedClock(d trust.Device, offline *fault.Error) *fault.Error {
	stated, ok := t.cfg.View.Facts().Endpoints(d.ID)
	if !ok || !Misdated(d, stated.Time) {
		return offline
	}
	return withReading(offline, d.Name, stated.Time).Try("if the machine is on, " + fault.SetClock)
}

// Misdated reports whether a time that d has signed is in the future, or before its membership
// began.
func Misdated(d trust.Device, stated time.Time) bool {
	return time.Until(stated) > trust.ClockSkew || d.NotBefore.Sub(stated) > trust.ClockSkew
}

// withOwnClock adds a note to a refusal if this machine's clock is behind the newest entry of its
// trust log.
func (t *Tracker) withOwnClock(f *fault.Error) *fault.Error {
	if !policy.ClockOf(t.cfg.View.Now().Log, time.Now()).Behind() {
		return f
	}

	out := *f
	out.Message += "; this machine's clock is before its trust log, which stops all access that has an end (see warren status)"
	return &out
}

// withReading returns a copy of f that shows the device's clock beside this machine's.
func withReading(f *fault.Error, device string, reading time.Time) *fault.Error {
	remote := fault.ClockReading(reading)
	local := fault.ClockReading(time.Now())
	out := f.Try(fault.SetClock).Says(fault.WrongClock, device, remote, local)
	out.Message += fmt.Sprintf("; the clock of %s showed %s, and this machine's shows %s", device, remote, local)
	return out
}
