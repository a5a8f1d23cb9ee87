package snmp

import (
	"context"
	"slices"
	"strings"
	"time"

	"warren/programs/poller/snmp/client"
	"warren/programs/poller/snmp/mib"
	"warren/programs/poller/snmp/profile"
)

// keepProfile is how long a profile stays chosen after the device has stopped giving its OIDs. The
// profile is reported as unread during that time.
const keepProfile = 24 * time.Hour

// candidate is a profile, together with what is known about using it on one device.
type candidate struct {
	*profile.Profile
	// fittedAt is when the device last had the profile's OIDs. It is zero if the profile is not chosen.
	fittedAt time.Time
	// wildcard is the number that replaces "*" in the profile's OIDs on this device.
	wildcard string
	// decided means that the choice stands until the next renewal. Otherwise checkErr may say why
	// it could not be made.
	decided  bool
	checkErr error
	// batch is the number of values per request that the agent copes with for this profile.
	batch int
	// slow means that the profile ran out of time in the last poll.
	slow bool
}

// choose decides which profiles fit the device. It asks for the OIDs of all profiles at once. If
// that fails it asks for each profile alone, since one slow table is enough to hold up the answer.
func choose(ctx context.Context, c *client.Client, candidates []*candidate, system mib.System, now time.Time) {
	var undecided []*candidate
	objectID := system.ObjectID
	for _, cand := range candidates {
		objectIDMatches := slices.ContainsFunc(cand.ObjectIDs, func(root string) bool { return strings.HasPrefix(objectID+".", root+".") })
		switch {
		case cand.decided:
		case len(cand.ObjectIDs) > 0 && !objectIDMatches:
			cand.decided = objectID != ""
			cand.fittedAt = time.Time{}
		case cand.SysDescr != nil && !cand.SysDescr.MatchString(system.Description):
			cand.decided = system.Description != ""
			cand.fittedAt = time.Time{}
		case len(cand.When) == 0:
			cand.decided = true
			cand.fittedAt = now
		default:
			undecided = append(undecided, cand)
		}
	}
	if len(undecided) > 1 {
		checkOIDs(ctx, c, undecided, timeLeft(ctx)/4, now)
	}
	for _, cand := range undecided {
		if !cand.decided {
			checkOIDs(ctx, c, []*candidate{cand}, timeLeft(ctx)/6, now)
		}
	}
}

// checkOIDs asks the agent, within limit, for the OIDs in each candidate's When, and records the
// outcome in the candidates.
func checkOIDs(ctx context.Context, c *client.Client, candidates []*candidate, limit time.Duration, now time.Time) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var oids []string
	for _, cand := range candidates {
		oids = append(oids, cand.When...)
	}
	found, err := c.Find(ctx, oids...)
	for _, cand := range candidates {
		i := slices.IndexFunc(cand.When, func(oid string) bool { return found[oid] != "" })
		switch {
		case i >= 0:
			rest, _ := client.Below(found[cand.When[i]], cand.When[i])
			cand.wildcard, _, _ = strings.Cut(rest, ".")
			cand.decided = true
			cand.checkErr = nil
			cand.fittedAt = now
		case err != nil:
			cand.checkErr = err
		case now.Sub(cand.fittedAt) > keepProfile:
			cand.decided = true
			cand.checkErr = nil
			cand.fittedAt = time.Time{}
		default: // the OIDs are gone, but the profile stays chosen for keepProfile
			cand.decided = true
			cand.checkErr = nil
		}
	}
}
