package snmp

import (
	"context"
	"slices"
	"strings"
	"time"

	"warren/fleet/poller/snmp/client"
	"warren/fleet/poller/snmp/mib"
	"warren/fleet/poller/snmp/profile"
)

// keepProfile is how long a profile stays chosen, and so is reported as unread, after its OIDs
// have vanished.
const keepProfile = 24 * time.Hour

// candidate is a profile as one device gets on with it.
type candidate struct {
	*profile.Profile
	// fitted is when the device last had its OIDs; zero where it is not chosen.
	fitted   time.Time
	wildcard string
	// checked says that the choice is settled until the next renewal, and otherwise why is the
	// reason why it is not.
	checked bool
	why     error
	// batch is the size of request that the agent copes with for it.
	batch int
	// slow says that it has run out of time in the last poll.
	slow bool
}

// choose settles which profiles fit. It asks for all at once, and for each alone where that
// fails, since one slow table is enough to hold up the answer.
func choose(ctx context.Context, c *client.Client, candidates []*candidate, system mib.System, now time.Time) {
	var open []*candidate
	objectID := system.ObjectID
	for _, f := range candidates {
		below := slices.ContainsFunc(f.ObjectIDs, func(root string) bool { return strings.HasPrefix(objectID+".", root+".") })
		switch {
		case f.checked:
		case len(f.ObjectIDs) > 0 && !below:
			f.checked, f.fitted = objectID != "", time.Time{}
		case f.SysDescr != nil && !f.SysDescr.MatchString(system.Description):
			f.checked = system.Description != ""
			f.fitted = time.Time{}
		case len(f.When) == 0:
			f.checked, f.fitted = true, now
		default:
			open = append(open, f)
		}
	}
	if len(open) > 1 {
		check(ctx, c, open, timeLeft(ctx)/4, now)
	}
	for _, f := range open {
		if !f.checked {
			check(ctx, c, []*candidate{f}, timeLeft(ctx)/6, now)
		}
	}
}

func check(ctx context.Context, c *client.Client, candidates []*candidate, limit time.Duration, now time.Time) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var oids []string
	for _, f := range candidates {
		oids = append(oids, f.When...)
	}
	found, err := c.Find(ctx, oids...)
	for _, f := range candidates {
		i := slices.IndexFunc(f.When, func(oid string) bool { return found[oid] != "" })
		switch {
		case i >= 0:
			rest, _ := client.Below(found[f.When[i]], f.When[i])
			f.wildcard, _, _ = strings.Cut(rest, ".")
			f.checked = true
			f.why = nil
			f.fitted = now
		case err != nil:
			f.why = err
		case now.Sub(f.fitted) > keepProfile:
			f.checked = true
			f.why = nil
			f.fitted = time.Time{}
		default:
			f.checked, f.why = true, nil
		}
	}
}
