package filecopy

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"warren/internal/disk"
)

// The limits of a batch. Each entry is an open file or folder, and takes space beside the file that
// it will replace.
const (
	maxBatchEntries = 256
	maxBatchBytes   = 64 << 20
	maxBatchAge     = time.Second
)

// batch holds complete files that replace something at the target. Each has to be on disk before it
// takes the old name, and one wait for the disk serves them all.
type batch struct {
	files   []*batchedFile
	folders []*incomingFolder // complete except for these files
	room    int64             // how many more bytes it takes
	began   time.Time
}

// batchedFile is a verified file in a batch.
type batchedFile struct {
	*incomingFile
	source      attributes
	replacement disk.Replacement
}

func (b *batch) isDue() bool {
	return len(b.files) == 0 || len(b.files)+len(b.folders) >= maxBatchEntries || b.room <= 0 || time.Since(b.began) >= maxBatchAge
}

func (r *receiver) addToBatch(f *incomingFile, source attributes) error {
	if err := checkWritable(f.oldEntry()); err != nil {
		return err
	}
	p := f.partial
	if err := ignoreIfImpossible(setTime(p.dir, p.name, p.file, source.modified)); err != nil {
		return err
	}

	b := &r.batch
	if len(b.files) == 0 {
		free, _ := disk.Space(systemPath(p.dir, "."))
		b.room = min(maxBatchBytes, free/16)
		b.began = time.Now()
	}
	b.room -= p.size + pageSize

	rename := func() error { return p.publishAs(f.name) }
	b.files = append(b.files, &batchedFile{f, source, disk.Replacement{Content: p.file, OpenOld: f.openOld, Rename: rename, InPlace: f.elsewhere}})
	return nil
}

// publishBatch syncs the batch's files, puts them in their targets' places, and finishes the
// folders that have waited for them.
func (r *receiver) publishBatch() {
	b := r.batch
	r.batch = batch{}
	fail := func(f *batchedFile, err error) {
		r.abandonFile(f.incomingFile)
		r.reportFailure(displayPath(f.parent.dir, f.name), err)
	}

	var prepared []*batchedFile
	var contents []*os.File
	for _, f := range b.files {
		if err := r.prepareAccess(f); err != nil {
			fail(f, err)
			continue
		}
		prepared = append(prepared, f)
		contents = append(contents, f.partial.file)
	}

	syncErr := disk.SyncAll(contents)
	for _, f := range prepared {
		err := syncErr
		if err == nil {
			err = r.replaceOld(f)
		}
		if err != nil {
			fail(f, err)
		}
	}

	for _, folder := range b.folders {
		if r.finished { // after a full disk, the folder stays marked as unfinished
			folder.close()
		} else {
			r.finishFolder(folder)
		}
	}
}

// prepareAccess gives a partial file the owner and permissions that it will have under its name.
func (r *receiver) prepareAccess(f *batchedFile) error {
	mode := f.source.mode
	if isLink(f.old) {
		if !r.Preserve {
			mode = r.limitNew(f.parent, mode) &^ classesShutOut(f.oldEntry(), f.partial.file)
		}
		return ignoreIfImpossible(f.partial.file.Chmod(mode))
	}

	if err := r.narrowMode(f.incomingFile, mode); err != nil {
		return err
	}
	if err := f.replacement.Prepare(); err != nil || f.replacement.InPlace || !r.Preserve {
		return err
	}
	return ignoreIfImpossible(f.partial.file.Chmod(mode))
}

// replaceOld puts a synced file in its target's place.
func (r *receiver) replaceOld(f *batchedFile) error {
	path := displayPath(f.parent.dir, f.name)
	if isLink(f.old) {
		if err := f.partial.publishAs(f.name); err != nil {
			return err
		}
		r.reportFailure(path, errLinkReplaced) // only a warning
		r.status.Files++
		return nil
	}

	switch err := f.replacement.Finish(); {
	case errors.Is(err, disk.ErrPartlyWritten):
		return keepForRepair(f.incomingFile, err)
	case errors.Is(err, syscall.ETXTBSY):
		return errBusy
	case err != nil:
		return err
	}

	if f.replacement.InPlace {
		f.partial.discard()
		f.partial = nil
		if err := r.updateInPlace(f.incomingFile, f.source); err != nil {
			return err
		}
	}
	if !hasOneLink(f.old) {
		r.reportFailure(path, errHardLinked) // only a warning
	}
	r.warnOfMode(f.incomingFile, f.source.mode)
	r.status.Files++
	return nil
}

// keepForRepair keeps the partial file of a target that err has left half overwritten, and returns
// the error that names it.
func keepForRepair(f *incomingFile, err error) error {
	p := f.partial
	f.partial = nil
	p.file.Close()

	failure := failureOf("", err)
	return causeError{failure.Cause, fmt.Sprintf("is only partly overwritten (%s); the whole new content is in %s", failure.Message, displayPath(p.dir, p.name))}
}
