package recordings

import (
	"errors"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strconv"
	"time"

	"warren/consensus/command"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/feature/recordings/store"
	"warren/fleet"
	"warren/internal/disk"
	"warren/node/enrol"
)

const (
	day = 24 * time.Hour
	// earlierRetention is the default of a mesh that was founded before command.LongRecordingsSince. Its
	// admins may have promised that time to the people who are recorded.
	earlierRetention = 30 * day
	// chosenFile exists once an admin has set a retention. It outlasts the history of the settings.
	chosenFile = "recordings-retention-chosen"
)

// retentionLine matches the setting in the storage settings, as a controller has written them out for the
// admin to sign.
var retentionLine = regexp.MustCompile(`(?m)^recordings: (?:audit|(\d+)d)$`)

// retention returns how long recordings are kept, or store.AsAudit.
func (k *keeper) retention() time.Duration {
	chosen := k.host.Machine.Files.Dir().Fleet(chosenFile)
	settings := k.host.Controller.Documents().History(fleet.StorageDocument, "")
	_, err := os.Stat(chosen)
	wasChosen := !errors.Is(err, fs.ErrNotExist)
	if !wasChosen && slices.ContainsFunc(settings, func(v *document.Version) bool { return retentionLine.Match(v.Body) }) {
		_ = disk.Save(chosen, nil) // the next call tries again
		wasChosen = true
	}

	var inForce []byte
	if len(settings) > 0 && !settings[0].Deleted {
		inForce = settings[0].Body
	}
	return retentionOf(inForce, wasChosen, k.host.Machine.Trust())
}

// retentionOf reads the storage settings. A mesh leaves earlierRetention for good once an admin has chosen,
// so that a file without the line, or a reset, deletes nothing.
func retentionOf(settings []byte, wasChosen bool, log *trust.Log) time.Duration {
	if line := retentionLine.FindSubmatch(settings); line != nil {
		days, _ := strconv.Atoi(string(line[1])) // "audit" gives 0, which is AsAudit
		return time.Duration(days) * day
	}
	if wasChosen || enrol.FoundingFormat(log) >= command.LongRecordingsSince {
		return store.AsAudit
	}
	return earlierRetention
}
