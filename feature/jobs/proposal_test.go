package jobs

import (
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
)

func TestAProposedJobTakesOnlyTicketsFromItsAuthorsReason(t *testing.T) {
	t.Parallel()
	for reason, want := range map[string]string{
		"The disk is full.":                           "request 0a1b of bot",
		"See T-0123456789 and t-abcdefghjk, not T-12": "request 0a1b of bot, for T-0123456789, t-abcdefghjk",
	} {
		p := proposal{ProposedJob: &jobv1.ProposedJob{Reason: reason}, request: &fleetv1.DocumentVersion{Name: "0a1b", Author: "bot"}}
		if got := reasonOfJob(p); got != want || !proposedReason.MatchString(got) {
			t.Errorf("%q gives %q, want %q", reason, got, want)
		}
	}
}
