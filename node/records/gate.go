package records

import (
	"context"
	"strings"
	"time"

	"warren/consensus/command"
	"warren/node/fault"
)

// gateWait is how long Gate waits for the word of a machine that may have only just joined.
const gateWait = time.Second

// Gate refuses a feature of format 9 until every member has itself reported that format.
// An older member would allow nothing, not even its own update. what begins the sentence,
// as in "customers can be added".
func (e *Editor) Gate(ctx context.Context, what string) error {
	return e.GateFormat(ctx, command.CustomersSince, what)
}

// GateFormat is Gate for a feature of any format.
func (e *Editor) GateFormat(ctx context.Context, format uint32, what string) error {
	if e.View.Now().Needs() >= format { // whoever is older is locked out already
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, gateWait)
	defer cancel()
	for {
		said := e.View.WatchFormats()
		older, silent := e.View.Unready(format, e.Documents.Caller.Self)
		if len(older)+len(silent) == 0 {
			return nil
		}
		select {
		case <-said:
		case <-ctx.Done():
			return e.unready(what, older, silent)
		}
	}
}

func (e *Editor) unready(what string, older, silent []string) error {
	var reasons []string
	if len(older) > 0 {
		reasons = append(reasons, fault.RunOlder(older))
	}
	if len(silent) > 0 {
		reasons = append(reasons, "no version is known of "+fault.FirstNames(silent))
	}
	first := append(older, silent...)[0]
	if d, _ := e.View.Now().Log.DeviceByName(first); d.Expired(time.Now()) {
		reasons = append(reasons, "only this machine's clock, which shows "+fault.ClockReading(time.Now())+", says that "+first+" has expired")
	}
	return fault.New(fault.Unavailable, "%s once every machine has this version of warren, but %s", what, strings.Join(reasons, ", and ")).
		Because("early").Try("upgrade %s and let it reach a controller, or warren revoke %s", first, first)
}
