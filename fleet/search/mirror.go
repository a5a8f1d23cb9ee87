package search

import (
	"context"
	"maps"
	"sync/atomic"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
)

// Mirror keeps the summaries that one reader may see, so that a search fetches only
// those that changed. The zero value is ready, and safe for concurrent use.
type Mirror struct{ last atomic.Pointer[Summaries] }

// AgentlessMirror is a Mirror that may lack the members, whose readings change every minute.
type AgentlessMirror struct{ Mirror }

// Summaries are a controller's at one moment. They are immutable.
type Summaries struct {
	// ByNode has every machine that the reader may see.
	ByNode map[string]*fleetv1.DeviceSummary
	// All tells that this goes for machines that the controller does not know yet, too.
	All bool
	// Sources are the sources that have a device set. Device sets are not mirrored;
	// DeviceSetRevision changes when they do.
	Sources           []*fleetv1.DeviceRecord
	DeviceSetRevision uint64

	cursor *fleetv1.CatalogCursor
}

// Last is what the mirror was told last; nil where no controller has answered yet.
func (m *Mirror) Last() *Summaries {
	if last := m.last.Load(); last != nil && last.cursor != nil {
		return last
	}
	return nil
}

// Fetch brings the mirror up to date. It gives nothing unless the controller
// answers, but keeps what it has got for the next call.
func (m *Mirror) Fetch(ctx context.Context, from fleetv1connect.CatalogServiceClient) (*Summaries, error) {
	return m.fetch(ctx, from, false)
}

// Fetch is as for a Mirror.
func (m *AgentlessMirror) Fetch(ctx context.Context, from fleetv1connect.CatalogServiceClient) (*Summaries, error) {
	return m.fetch(ctx, from, true)
}

func (m *Mirror) fetch(ctx context.Context, from fleetv1connect.CatalogServiceClient, agentlessOnly bool) (*Summaries, error) {
	next := &Summaries{}
	if last := m.last.Load(); last != nil {
		*next = *last
	}
	defer m.last.Store(next)
	for shared := true; ; {
		page, err := from.Summaries(ctx, &fleetv1.SummariesRequest{After: next.cursor, AgentlessOnly: agentlessOnly})
		switch {
		case err != nil:
			return nil, err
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
