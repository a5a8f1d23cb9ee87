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

// profileRetention is how long a profile stays chosen after the device has stopped giving the
// profile's OIDs. The profile is reported as unread during that time.
const profileRetention = 24 * time.Hour

// candidate is a profile together with its state for one device. A profile lists the values to read
// from one type of device, and the conditions under which it fits a device.
type candidate struct {
	*profile.Profile
	// lastMatched is when the device last matched the profile's conditions. It is zero if the
	// profile is not chosen.
	lastMatched time.Time
	// wildcard is the number that replaces "*" in the profile's OIDs on this device.
	wildcard string
	// decided is true once it is known whether the profile fits the device. The decision stands
	// until the next renewal. While decided is false, checkErr holds the error of the last check,
	// if that check failed.
	decided  bool
	checkErr error
	// batchSize is the number of values per request that the agent copes with for this profile, or
	// 0 if that is not known yet.
	batchSize int
	// timedOut means that the profile ran out of time in the last poll.
	timedOut bool
}

// chooseProfiles decides which profiles fit the device, and records the decisions in the
// candidates.
func chooseProfiles(ctx context.Context, c *client.Client, candidates []*candidate, system mib.System, now time.Time) {
	var undecided []*candidate
	objectID := system.ObjectID
	for _, cand := range candidates {
		objectIDMatches := slices.ContainsFunc(cand.ObjectIDs, func(root string) bool { return strings.HasPrefix(objectID+".", root+".") })
		switch {
		case cand.decided:
		case len(cand.ObjectIDs) > 0 && !objectIDMatches:
			// If the agent gave no object ID, check again in the next poll.
			cand.decided = objectID != ""
			cand.lastMatched = time.Time{}
		case cand.SysDescr != nil && !cand.SysDescr.MatchString(system.Description):
			cand.decided = system.Description != ""
			cand.lastMatched = time.Time{}
		// When lists OIDs of which the device must have at least one. Without that list, the
		// profile fits.
		case len(cand.When) == 0:
			cand.decided = true
			cand.lastMatched = now
		default:
			undecided = append(undecided, cand)
		}
	}

	// Ask for the OIDs of all profiles at once. If that fails, ask for each profile alone, since
	// one slow table is enough to hold up the whole answer.
	if len(undecided) > 1 {
		checkOIDs(ctx, c, undecided, timeLeft(ctx)/4, now)
	}
	for _, cand := range undecided {
		if !cand.decided {
			checkOIDs(ctx, c, []*candidate{cand}, timeLeft(ctx)/6, now)
		}
	}
}

// checkOIDs asks the agent for the OIDs in each candidate's When list, and records in the candidate
// whether the device has any of them.
func checkOIDs(ctx context.Context, c *client.Client, candidates []*candidate, timeout time.Duration, now time.Time) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	var oids []string
	for _, cand := range candidates {
		oids = append(oids, cand.When...)
	}
	found, err := c.Find(ctx, oids...)

	for _, cand := range candidates {
		i := slices.IndexFunc(cand.When, func(oid string) bool { return found[oid] != "" })
		switch {
		// The device has one of the OIDs. The next number of the OID that was found is the
		// wildcard.
		case i >= 0:
			rest, _ := client.Below(found[cand.When[i]], cand.When[i])
			cand.wildcard, _, _ = strings.Cut(rest, ".")
			cand.decided = true
			cand.checkErr = nil
			cand.lastMatched = now
		case err != nil:
			cand.checkErr = err
		case now.Sub(cand.lastMatched) > profileRetention:
			cand.decided = true
			cand.checkErr = nil
			cand.lastMatched = time.Time{}
		default: // the OIDs are gone, but the profile stays chosen for profileRetention
			cand.decided = true
			cand.checkErr = nil
		}
	}
}
