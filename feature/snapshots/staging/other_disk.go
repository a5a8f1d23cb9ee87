package staging

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"warren/feature/snapshots/restic"
)

// incomingName is the name that a copy has in a hidden folder until the copy is complete.
const incomingName = "arrival"

// moveToOtherDisk moves the staged entry name into dest, which is on another file system than the
// stage. It copies the entry into a hidden folder on dest's disk, and then renames the copy into
// place. totals describes the entry before the move.
func (p *placer) moveToOtherDisk(ctx context.Context, name string, totals entryTotals, dest *folder) error {
	info, err := os.Lstat(p.tree.StagedPath(name))
	if err != nil {
		return err
	}

	if dest.hiddenOnSameDisk == nil {
		if dest.hiddenOnSameDisk, err = p.hiddenFolderFor(ctx, dest); err != nil {
			return err
		}
	}

	// A folder with hard links is moved entry by entry, so that copyAndRename can preserve those
	// links.
	if info.IsDir() && len(totals.hardLinked) > 0 {
		return p.moveOneByOne(ctx, name, info, dest)
	}

	copyID, err := p.copyAndRename(ctx, name, info, dest)
	if err == nil {
		p.countPlaced(totals, copyID)
		return nil
	}

	// A single file may have made the whole folder fail. If the staged folder is still complete,
	// try its entries one by one.
	if info.IsDir() && ctx.Err() == nil && p.measureEntry(name).entries == totals.entries {
		return p.moveOneByOne(ctx, name, info, dest)
	}
	return err
}

// hiddenFolderFor returns a hidden folder from which files can be renamed into dest, and creates
// one if necessary. It tests each existing hidden folder with a real rename, since bind mounts,
// subvolumes and quotas each prevent renames in their own way.
func (p *placer) hiddenFolderFor(ctx context.Context, dest *folder) (*hiddenFolder, error) {
	// The first hidden folder is skipped. It is the stage itself, from which a rename has just
	// failed.
	for _, hidden := range p.hidden[1:] {
		probe := dest.entryPath(randomHiddenName())
		if os.WriteFile(hidden.entryPath("probe"), nil, 0o600) == nil && os.Rename(hidden.entryPath("probe"), probe) == nil {
			return hidden, os.Remove(probe)
		}
	}
	return p.addHiddenFolder(ctx, dest)
}

// copyAndRename copies the staged entry name onto dest's disk, and renames the copy into place. A
// file with hard links is copied only once: the copy keeps an extra name in the hidden folder, to
// which the file's other names are then linked. copyID is the same for all names that end up as one
// file.
func (p *placer) copyAndRename(ctx context.Context, name string, info fs.FileInfo, dest *folder) (copyID string, _ error) {
	incoming := dest.hiddenOnSameDisk.entryPath(incomingName)
	defer func() { _ = os.RemoveAll(incoming) }() // it exists only after a failure
	inode, _ := inodeOf(info)
	sharedCopy := dest.hiddenOnSameDisk.entryPath(fmt.Sprint(inode))
	hardLinked := p.hasHardLinks(info)

	copyID = sharedCopy
	// Link to an earlier copy if there is one. Otherwise make the copy, and keep it for later
	// links.
	if !hardLinked || os.Link(sharedCopy, incoming) != nil {
		if err := p.runMv(ctx, name, dest.hiddenOnSameDisk); err != nil {
			return "", err
		}
		// A copy that no other name can share is identified by its own name.
		if !hardLinked || os.Link(incoming, sharedCopy) != nil {
			copyID = name
		}
	}
	return copyID, renameEntry(incoming, dest.entryPath(info.Name()))
}

// runMv moves the staged entry name into a hidden folder on another disk, as incomingName. It uses
// mv(1), which preserves owners, modes, attributes and holes.
func (p *placer) runMv(ctx context.Context, name string, hidden *hiddenFolder) error {
	if err := os.RemoveAll(hidden.entryPath(incomingName)); err != nil {
		return err // mv would move the entry into the leftover folder
	}

	cmd := restic.Command(ctx, "mv", "--", p.tree.StagedPath(name), hidden.entryPath(incomingName))
	restic.InheritFiles(cmd, p.Folder(), hidden.file)
	output, err := cmd.CombinedOutput()

	// Take the first line of mv's output, with internal paths replaced by paths in the backup.
	message, _, _ := strings.Cut(strings.NewReplacer(hidden.entryPath(incomingName), name, p.tree.Dir, "").Replace(string(output)), "\n")
	if err != nil && message != "" {
		return errors.New(message)
	}
	if message != "" {
		p.report.Warn(metadataWarning, message)
	}
	return err
}

// moveOneByOne moves a staged folder to another disk in steps: first the folder without its
// entries, and then each entry.
func (p *placer) moveOneByOne(ctx context.Context, name string, info fs.FileInfo, dest *folder) error {
	// Park the entries elsewhere in the stage, and move the empty folder.
	staged := p.tree.StagedPath(name)
	parkedEntries := p.Path(randomHiddenName())
	if err := moveEntries(staged, parkedEntries); err != nil {
		return err
	}
	if _, err := p.copyAndRename(ctx, name, info, dest); err != nil {
		return err
	}
	p.report.Files++

	// Put the entries back under the staged name, and merge them into the new folder.
	created, err := dest.openCreatedChild(path.Base(name))
	if err != nil {
		return err
	}
	defer created.close()
	if err := os.Rename(parkedEntries, staged); err != nil {
		return err
	}

	created.hiddenOnSameDisk = dest.hiddenOnSameDisk
	p.mergeFolder(ctx, name, created)
	// An error is ignored, since mv has already warned if times cannot be set.
	_ = os.Chtimes(pinnedPath(created), time.Time{}, info.ModTime())
	return nil
}

// moveEntries creates the folder to, and moves all entries of the folder from into it.
func moveEntries(from, to string) error {
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	entries, err := os.ReadDir(from)
	for _, entry := range entries {
		if err == nil {
			err = renameEntry(filepath.Join(from, entry.Name()), filepath.Join(to, entry.Name()))
		}
	}
	return err
}
