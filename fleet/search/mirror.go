package search

import (
	"context"
	"maps"
	"sync/atomic"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
)

// Mirror caches the summaries that one reader may see, so that a search fetches only those that
// have changed. The zero value is an empty Mirror. It is safe for concurrent use.
type Mirror struct{ last atomic.Pointer[Summaries] }

// AgentlessMirror is a Mirror that may lack the members, whose readings change every minute.
type AgentlessMirror struct{ Mirror }

// Summaries is an immutable copy of a controller's summaries at one moment.
type Summaries struct {
	// ByNode maps the ID of every machine that the reader may see to its summary.
	ByNode map[string]*fleetv1.DeviceSummary
	// All is true if the reader may see all machines, including those that the controller does not
	// know yet.
	All bool
	// Sources are the sources that have a device set. Device sets are not mirrored;
	// DeviceSetRevision changes when they do.
	Sources           []*fleetv1.DeviceRecord
	DeviceSetRevision uint64

	cursor *fleetv1.CatalogCursor
}

// Last returns the summaries as they were last fetched, or nil if no controller has answered yet.
func (m *Mirror) Last() *Summaries {
	if last := m.last.Load(); last != nil && last.cursor != nil {
		return last
	}
	return nil
}

// Fetch brings the mirror up to date and returns its summaries. If the controller fails to answer,
// Fetch returns only an error, but keeps the pages that it has received for the next call.
func (m *Mirror) Fetch(ctx context.Context, catalog fleetv1connect.CatalogServiceClient) (*Summaries, error) {
	return m.fetchChanges(ctx, catalog, false)
}

// Fetch is like Mirror.Fetch, but asks only for the devices without an agent.
func (m *AgentlessMirror) Fetch(ctx context.Context, catalog fleetv1connect.CatalogServiceClient) (*Summaries, error) {
	return m.fetchChanges(ctx, catalog, true)
}

func (m *Mirror) fetchChanges(ctx context.Context, catalog fleetv1connect.CatalogServiceClient, agentlessOnly bool) (*Summaries, error) {
	next := &Summaries{}
	if last := m.last.Load(); last != nil {
		*next = *last
	}
	defer m.last.Store(next)

	// While shared is true, next.ByNode still belongs to the previous Summaries, and must not be
	// modified.
	for shared := true; ; {
		page, err := catalog.Summaries(ctx, &fleetv1.SummariesRequest{After: next.cursor, AgentlessOnly: agentlessOnly})
		switch {
		case err != nil:
			return nil, err
		// On the first fetch, and when the controller's epoch has changed, the controller sends all
		// summaries from the beginning, so the old ones are dropped.
		case next.cursor == nil || page.GetCursor().GetEpoch() != next.cursor.GetEpoch():
			next.ByNode = map[string]*fleetv1.DeviceSummary{}
			shared = false
		case shared && len(page.GetSummaries()) > 0:
			next.ByNode = maps.Clone(next.ByNode)
			shared = false
		}

		for _, s := range page.GetSummaries() {
			next.ByNode[s.GetNode()] = s
		}
		next.cursor = page.GetCursor()
		next.All = page.GetAll()
		next.Sources = page.GetSources()
		next.DeviceSetRevision = page.GetManyRevision()
		if !page.GetMore() {
			return next, nil
		}
	}
}
