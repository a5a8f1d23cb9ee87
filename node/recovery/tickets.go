package recovery

import (
	"os"
	"path/filepath"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/disk"
)

// addTickets copies the help desk's files as they are, since the desk skips what is damaged in
// them. A file that cannot be read, or that would make the backup too large to restore, is
// counted and left out: the keys and the trust log matter more. room is in bytes.
func addTickets(b *warrenv1.Backup, dir string, room int) {
	const perFile, forEncryption = 64, 1 << 20
	files, err := os.ReadDir(dir)
	if err != nil && !missing(err) {
		b.TicketsLeftOut++
	}
	b.Tickets = map[string][]byte{}
	for _, f := range files {
		content, err := os.ReadFile(filepath.Join(dir, f.Name()))
		if err != nil || len(content)+perFile > room-forEncryption {
			b.TicketsLeftOut++
			continue
		}
		room -= len(content) + perFile
		b.Tickets[f.Name()] = content
	}
}

func restoreTickets(b *warrenv1.Backup, dir string) error {
	for name, content := range b.GetTickets() {
		if !filepath.IsLocal(name) || filepath.Base(name) != name {
			continue
		}
		if err := disk.Save(filepath.Join(dir, name), content); err != nil {
			return err
		}
	}
	return nil
}
