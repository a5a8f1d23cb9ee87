package signed

import (
	"sync"

	"warren/consensus/document"
)

// Index caches the decoded sources of a controller's documents. The zero value is ready to use, and
// it is safe for concurrent use.
type Index struct {
	mu sync.Mutex
	// sequence identifies the set of documents from which sources was decoded.
	sequence uint64
	sources  []Source
}

// Sources returns the current sources in set, sorted by name. The list is shared, and must not be
// changed. An unchanged source has the same pointers in every list.
func (x *Index) Sources(set document.Set) []Source {
	x.mu.Lock()
	defer x.mu.Unlock()
	if set.Sequence() == x.sequence {
		return x.sources
	}

	previous := x.sources
	x.sequence = set.Sequence()
	x.sources = make([]Source, 0, len(previous)+1)
	for v := range set.Newest() {
		if v.Kind != document.Source {
			continue
		}

		// Both lists are sorted by name. Reuse a source that is unchanged, and decode the others.
		// Decoding fails for a deleted or malformed source, which is left out.
		for len(previous) > 0 && previous[0].Version.Name < v.Name {
			previous = previous[1:]
		}
		if len(previous) > 0 && previous[0].Version.Hash == v.Hash {
			x.sources = append(x.sources, previous[0])
		} else if s, err := FromDocument(v); err == nil {
			x.sources = append(x.sources, s)
		}
	}
	return x.sources
}
