package records

import (
	"context"
	"strings"
	"time"

	"warren/node/fault"
)

// gateWait is how long Gate waits for a machine that may have just joined to report its format.
const gateWait = time.Second

// Gate returns an error unless every member has itself reported that it reads the given format, or
// the format is already in use. An older member could not read the state, and would deny everything,
// even its own update. what begins the error message, as in `a grant can have "notice"`.
func (e *Editor) Gate(ctx context.Context, format uint32, what string) error {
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

	first := append(older, unknown...)[0]
	hint := "upgrade " + first + " and let it reach a controller"
	if d, _ := e.View.Now().Log.DeviceByName(first); d.Expired(time.Now()) {
		hint = "warren approve " + first + ", whose membership has expired by this machine's clock, and upgrade it"
	}

	return fault.New(fault.Unavailable, "%s once every machine has this version of warren, but %s", what, strings.Join(reasons, ", and ")).
		Because("early").Try("%s, or warren revoke %s", hint, first).Says(fault.MembersOutdated)
}
