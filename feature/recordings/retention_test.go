package recordings

import (
	"testing"
	"time"

	"warren/consensus/trust/trusttest"
	"warren/feature/recordings/store"
	"warren/node/host/hosttest"
)

func TestAnUpgradedMeshKeeps30DaysUntilAnAdminChooses(t *testing.T) {
	founded := hosttest.New(t).Host.Machine.Trust()
	upgraded := must(trusttest.New("firm", 1, nil, time.Now()).Log())
	for _, c := range []struct {
		settings          string
		wasChosen         bool
		founded, upgraded time.Duration
	}{
		{"", false, store.RetainWithAudit, 30 * day},
		{"retention: 90d\n", false, store.RetainWithAudit, 30 * day},
		{"retention: 90d\nrecordings: 7d\n", true, 7 * day, 7 * day},
		{"retention: 90d\nrecordings: audit\n", true, store.RetainWithAudit, store.RetainWithAudit},
		{"retention: 90d\n", true, store.RetainWithAudit, store.RetainWithAudit},
	} {
		ofFounded := retentionOf([]byte(c.settings), c.wasChosen, founded)
		ofUpgraded := retentionOf([]byte(c.settings), c.wasChosen, upgraded)
		if ofFounded != c.founded || ofUpgraded != c.upgraded {
			t.Errorf("%+v gives %s and %s", c, ofFounded, ofUpgraded)
		}
	}
}
