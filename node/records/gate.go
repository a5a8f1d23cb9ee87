package records

import (
	"context"
	"strings"
	"time"

	"warren/consensus/command"
	"warren/node/fault"
)

// gateWait is how long Gate waits for a machine that may have just joined to report its format.
const gateWait = time.Second

// Gate rejects a feature that needs format 9 (a schema version) of the replicated state, until
// every member has itself reported support for that format. An older member could not read the
// state, and would deny everything, even its own update. what begins the error message, as in
// "customers can be added".
func (e *Editor) Gate(ctx context.Context, what string) error {
	return e.GateFormat(ctx, command.CustomersSince, what)
}

// GateFormat returns an error unless every member reads the given format, or it is already in use.
func (e *Editor) GateFormat(ctx context.Context, format uint32, what string) error {
	if formatInUse := e.View.Now().Needs(); formatInUse >= format { // older members are locked out already
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, gateWait)
	defer cancel()
	for {
		reported := e.View.WatchFormats()
		older, unknown := e.View.Unready(format, e.Documents.Caller.Self)
		if len(older)+len(unknown) == 0 {
			return nil
		}

		select {
		case <-reported:
		case <-ctx.Done():
			return e.unreadyError(what, older, unknown)
		}
	}
}

// unreadyError names the members that run an older version, and the members whose version is
// unknown.
func (e *Editor) unreadyError(what string, older, unknown []string) error {
	var reasons []string
	if len(older) > 0 {
		reasons = append(reasons, fault.RunOlder(older))
	}
	if len(unknown) > 0 {
		reasons = append(reasons, "no version is known of "+fault.FirstNames(unknown))
	}

	// An expired machine is listed only if no other clock confirms its expiry, so point that out.
	first := append(older, unknown...)[0]
	if d, _ := e.View.Now().Log.DeviceByName(first); d.Expired(time.Now()) {
		reasons = append(reasons, "only this machine's clock, which shows "+fault.ClockReading(time.Now())+", says that "+first+" has expired")
	}

	return fault.New(fault.Unavailable, "%s once every machine has this version of warren, but %s", what, strings.Join(reasons, ", and ")).
		Because("early").Try("upgrade %s and let it reach a controller, or warren revoke %s", first, first)
}
