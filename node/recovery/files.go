package recovery

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/archive"
	"warren/consensus/document"
	"warren/fleet/catalog"
	"warren/internal/disk"
	"warren/node/platform"
	"warren/node/problem"
)

// encryptionOverhead is more than age adds to the largest backup, in bytes.
const encryptionOverhead = 1 << 20

// addFiles adds to a backup the users' data that controllers keep outside Raft: the help desk's
// tickets, and the lists of sensors, with one file for each source (such as an MQTT broker). A file
// that cannot be read, or that would make the backup too large to restore, is counted and left out,
// because the keys and the trust log matter more.
//
// It also adds the journal of notifications, if that can be read and fits. Without it a restore loses
// nothing, but repeats messages.
func addFiles(b *warrenv1.Backup, dir platform.Dir) {
	b.Tickets, b.TicketsLeftOut = ticketFiles(dir.Tickets())
	b.Sensors, b.SensorsLeftOut = catalog.SensorFiles(dir.Catalog())

	excess := proto.Size(b) + encryptionOverhead - archive.MaxSize
	b.SensorsLeftOut += dropFiles(b.GetSensors(), &excess)
	b.TicketsLeftOut += dropFiles(b.GetTickets(), &excess)

	if journal, err := os.ReadFile(dir.Notifications()); err == nil && excess+len(journal) <= 0 {
		b.Notifications = journal
	}
}

// ticketFiles reads the help desk's files unchecked, since the help desk skips damaged parts
// itself.
func ticketFiles(dir string) (files map[string][]byte, unread uint32) {
	entries, err := os.ReadDir(dir)
	if err != nil && !isNotExist(err) {
		unread++
	}

	files = map[string][]byte{}
	for _, entry := range entries {
		content, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil {
			unread++
			continue
		}
		files[entry.Name()] = content
	}
	return files, unread
}

// dropFiles removes files and subtracts their sizes from excess, until excess is not positive.
func dropFiles(files map[string][]byte, excess *int) (dropped uint32) {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if *excess <= 0 {
			break
		}
		*excess -= len(files[name])
		delete(files, name)
		dropped++
	}
	return dropped
}

// Omissions returns a sentence for each kind of file that addFiles has left out of a backup.
func Omissions(b *warrenv1.Backup) []string {
	var sentences []string
	if n := b.GetTicketsLeftOut(); n > 0 {
		sentences = append(sentences, "the backup lacks "+countNoun(n, "ticket file")+" that could not be read or did not fit; check fleet/tickets in the controller's state folder")
	}
	if n := b.GetSensorsLeftOut(); n > 0 {
		sentences = append(sentences, "the backup lacks sensors of "+countNoun(n, "source")+", whose file was damaged or did not fit; check their areas and desired settings with warren sensors")
	}
	return sentences
}

func countNoun(n uint32, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// Omissions returns a sentence for each kind of data that will be missing after the restore.
func (r *Restoration) Omissions() []string {
	sentences := Omissions(r.backup)
	if len(r.backup.GetSensors()) == 0 && r.hasBroker() {
		sentences = append(sentences, "the backup has an MQTT source but no sensors, which older versions did not back up; leave the poller's node running, so that it restores their areas and desired settings")
	}
	return sentences
}

// hasBroker reports whether the backed-up mesh monitors an MQTT broker, and so should have sensors.
func (r *Restoration) hasBroker() bool {
	for v := range r.state.Snapshot().Documents().Newest() {
		var source agentlessv1.Source
		if v.Kind == document.Source && proto.Unmarshal(v.Body, &source) == nil && source.GetKind() == "mqtt" {
			return true
		}
	}
	return false
}

// restoreFiles writes files below dir, and skips names that point outside dir.
func restoreFiles(dir string, files map[string][]byte) error {
	for name, content := range files {
		if !filepath.IsLocal(name) {
			continue
		}
		if err := disk.Save(filepath.Join(dir, name), content); err != nil {
			return err
		}
	}
	return nil
}

// NearBackupLimit warns before a backup of this controller has to leave tickets out.
func NearBackupLimit(dir platform.Dir, stateBytes int) []problem.Problem {
	size := int64(stateBytes)
	entries, _ := os.ReadDir(dir.Tickets()) // the folder may not exist
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil {
			size += info.Size()
		}
	}

	// Word identifies the limit; Of and Then tell the user what is limited, and what happens then.
	limit := problem.Limit{
		Word: "backup", Of: "a controller's backup", Then: "it leaves tickets out",
		Hint: "copy fleet/tickets from the controller's state folder along with each backup",
	}
	return limit.Check(size, archive.MaxSize)
}
