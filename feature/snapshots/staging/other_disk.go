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

// arrival is the entry of a hidden folder under which a copy waits until it is whole.
const arrival = "arrival"

// moveToOtherDisk is move for a folder that is not on the stage's file system.
func (p *placer) moveToOtherDisk(ctx context.Context, name string, moved contents, to *folder) error {
	info, err := os.Lstat(p.tree.File(name))
	if err != nil {
		return err
	}
	if to.sameDisk == nil {
		if to.sameDisk, err = p.hiddenFolderFor(ctx, to); err != nil {
			return err
		}
	}
	if info.IsDir() && len(moved.hardLinked) > 0 {
		return p.moveOneByOne(ctx, name, info, to)
	}

	copyName, err := p.copyAndRename(ctx, name, info, to)
	if err == nil {
		p.countPlaced(moved, copyName)
		return nil
	}
	if info.IsDir() && ctx.Err() == nil && p.measure(name).entries == moved.entries {
		return p.moveOneByOne(ctx, name, info, to) // one file may have failed the whole folder
	}
	return err
}

// hiddenFolderFor returns a hidden folder from which files can be renamed into the folder to. It tries
// that out, since bind mounts, subvolumes and quotas each prevent it in their own way.
func (p *placer) hiddenFolderFor(ctx context.Context, to *folder) (*hiddenFolder, error) {
	for _, hidden := range p.hidden[1:] {
		probe := to.at(hiddenName())
		if os.WriteFile(hidden.at("probe"), nil, 0o600) == nil && os.Rename(hidden.at("probe"), probe) == nil {
			return hidden, os.Remove(probe)
		}
	}
	return p.addHiddenFolder(ctx, to)
}

// copyAndRename copies an entry onto the disk of the folder to, and renames it into place. A file with hard
// links is copied once, and keeps a name in the hidden folder, to which its other names are linked.
// copyName is the same for names that share their content.
func (p *placer) copyAndRename(ctx context.Context, name string, info fs.FileInfo, to *folder) (copyName string, _ error) {
	arrived := to.sameDisk.at(arrival)
	defer func() { _ = os.RemoveAll(arrived) }() // it is gone, unless something has failed
	inode, _ := inodeOf(info)
	shared := to.sameDisk.at(fmt.Sprint(inode))
	hardLinked := p.hasHardLinks(info)

	copyName = shared
	if !hardLinked || os.Link(shared, arrived) != nil {
		if err := p.runMove(ctx, name, to.sameDisk); err != nil {
			return "", err
		}
		if !hardLinked || os.Link(arrived, shared) != nil {
			copyName = name
		}
	}
	return copyName, rename(arrived, to.at(info.Name()))
}

// runMove has mv do the copying, since it keeps owners, modes, attributes and holes.
func (p *placer) runMove(ctx context.Context, name string, to *hiddenFolder) error {
	if err := os.RemoveAll(to.at(arrival)); err != nil {
		return err // mv would move the entry into what is left
	}
	cmd := restic.Command(ctx, "mv", "--", p.tree.File(name), to.at(arrival))
	restic.Inherit(cmd, p.Folder(), to.file)
	output, err := cmd.CombinedOutput()

	said, _, _ := strings.Cut(strings.NewReplacer(to.at(arrival), name, p.tree.Dir, "").Replace(string(output)), "\n")
	if err != nil && said != "" {
		return errors.New(said)
	}
	if said != "" {
		p.report.Warn(metadataWarning, said)
	}
	return err
}

// moveOneByOne moves a folder without its entries, and then each of them.
func (p *placer) moveOneByOne(ctx context.Context, name string, info fs.FileInfo, to *folder) error {
	staged := p.tree.File(name)
	aside := p.Path(hiddenName())
	if err := moveEntries(staged, aside); err != nil {
		return err
	}
	if _, err := p.copyAndRename(ctx, name, info, to); err != nil {
		return err
	}
	p.report.Files++

	created, err := to.newChild(path.Base(name))
	if err != nil {
		return err
	}
	defer created.close()
	if err := os.Rename(aside, staged); err != nil {
		return err
	}
	created.sameDisk = to.sameDisk
	p.merge(ctx, name, created)
	_ = os.Chtimes(pinnedPath(created), time.Time{}, info.ModTime()) // mv has warned if times are refused
	return nil
}

// moveEntries empties a folder into a new one.
func moveEntries(from, to string) error {
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	entries, err := os.ReadDir(from)
	for _, entry := range entries {
		if err == nil {
			err = rename(filepath.Join(from, entry.Name()), filepath.Join(to, entry.Name()))
		}
	}
	return err
}
