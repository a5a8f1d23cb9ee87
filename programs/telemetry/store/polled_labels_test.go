package store

import (
	"strings"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

func FuzzPolledLabels(f *testing.F) {
	f.Add("node_load1", "device,eth0")
	f.Fuzz(func(t *testing.T, name, pairs string) {
		var b labels.ScratchBuilder
		l, err := polledLabels(&b, one(name, 1, strings.Split(pairs, ",")...), "id", "nas")
		if err != nil {
			return
		}
		_, repeated := l.HasDuplicateLabelNames()
		if repeated || !l.IsValid(model.UTF8Validation) || l.Get(nameLabel) != name || l.Get(nodeLabel) != "id" || l.Has("site") || l.Has("customer") || l.Has("tags") {
			t.Errorf("got %v", l)
		}
	})
}
