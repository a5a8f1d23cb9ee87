package catchup

import (
	"context"
	"time"

	"warren/consensus/document"
	"warren/consensus/state"
)

// beginEpoch moves the documents of a restored controller into their next epoch, unless that is
// done. Technicians' machines see from it that they have to hand back newer secrets and rows.
func (c *Collector) beginEpoch(ctx context.Context) {
	rescue := c.currentRescue()
	if !rescue.Pending || rescue.Floor != nil {
		return
	}

	err := c.cfg.Store.Replace(ctx, func(current state.View, revision uint64) ([]byte, error) {
		rescue.Floor = new(current.Documents().Floor())
		return current.InNextEpoch(rescue.DiscardNewer, revision, time.Now())
	})
	if err == nil {
		err = c.saveRescue(rescue)
	}
	if err != nil && ctx.Err() == nil {
		c.cfg.Log.Warn("restore was not marked in the state", "err", err)
	}
}

// BackupHad reports whether a version of a document was written before the backup that this
// controller was restored from. It is false where that is not known.
func (c *Collector) BackupHad(v *document.Version) bool {
	floor := c.currentRescue().Floor
	return floor != nil && v.Precedes(*floor)
}
