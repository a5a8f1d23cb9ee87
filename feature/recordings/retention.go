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
	// legacyRetention is the default for a mesh that was founded before
	// command.LongRecordingsSince. The admins of such a mesh may have promised this period to the
	// people who are recorded.
	legacyRetention = 30 * day
	// chosenMarkerFile exists once an admin has set a retention. It remains when the history of the
	// storage settings no longer shows that.
	chosenMarkerFile = "recordings-retention-chosen"
)

// retentionLine matches the retention in the storage settings, in the form in which a controller
// writes them out for an admin to sign.
var retentionLine = regexp.MustCompile(`(?m)^recordings: (?:audit|(\d+)d)$`)

// currentRetention returns how long recordings are kept, or store.RetainWithAudit.
func (s *server) currentRetention() time.Duration {
	// wasChosen says whether an admin has ever set a retention. The marker file is written as soon
	// as any version of the settings shows one.
	markerPath := s.host.Machine.Files.Dir().Fleet(chosenMarkerFile)
	versions := s.host.Controller.Documents().History(fleet.StorageDocument, "")
	_, err := os.Stat(markerPath)
	wasChosen := !errors.Is(err, fs.ErrNotExist)
	if !wasChosen && slices.ContainsFunc(versions, func(v *document.Version) bool { return retentionLine.Match(v.Body) }) {
		_ = disk.Save(markerPath, nil) // after a failure, the next call tries again
		wasChosen = true
	}

	var currentSettings []byte
	if len(versions) > 0 && !versions[0].Deleted {
		currentSettings = versions[0].Body
	}
	return retentionOf(currentSettings, wasChosen, s.host.Machine.Trust())
}

// retentionOf returns the retention that the storage settings specify, or else the mesh's default.
// Once an admin has chosen a retention, the mesh never returns to legacyRetention. That way, a
// reset or a file without the line deletes no recordings.
func retentionOf(settings []byte, wasChosen bool, log *trust.Log) time.Duration {
	if line := retentionLine.FindSubmatch(settings); line != nil {
		days, _ := strconv.Atoi(string(line[1])) // "audit" gives 0, which is store.RetainWithAudit
		return time.Duration(days) * day
	}
	if wasChosen || enrol.FoundingFormat(log) >= command.LongRecordingsSince {
		return store.RetainWithAudit
	}
	return legacyRetention
}
