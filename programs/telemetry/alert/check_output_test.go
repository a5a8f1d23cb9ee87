package alert

import (
	"context"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
)

// fakeStore takes every batch, so that the story's own readings alone make series.
type fakeStore struct{}

func (fakeStore) Deliver(context.Context, *fleetv1.Batch) (*fleetv1.Receipt, error) {
	return &fleetv1.Receipt{}, nil
}

func TestTheAlertOfACheckHasItsLine(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		says := func(line string) {
			body := series.AppendComplaints(nil, map[string]string{"queue": line})
			must(c.engine.ObserveDeliveries(fakeStore{}).Deliver(t.Context(), &fleetv1.Batch{Node: idOf("web"), Entries: []*fleetv1.Entry{{Body: body}}}))
		}
		c.reports("db", series.CheckStatus, "queue", 1)
		c.pass(4*minute, "firing: The check queue fails on db with exit code 1")
		c.reports("web", series.CheckStatus, "queue", 2)
		says("DB not answering on 5432")
		c.pass(4*minute, "firing: The check queue fails on web with exit code 2: DB not answering on 5432")
		says("{{ $value }} tries") // another text is no new alert
		c.pass(4 * minute)
		c.reports("web", series.CheckStatus, "queue", 0)
		c.pass(minute, "resolved: The check queue fails on web with exit code 2: {{ $value }} tries")
	})
}
