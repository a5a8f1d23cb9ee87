package filecopy

import (
	"context"
	"encoding/binary"
	"errors"
	"io/fs"
	"math"
	"os"

	"warren/internal/disk"
)

// This file receives one file of a copy. The sender first offers it, with its name and size. The
// answer gives the length and checksum of the data that is here already. The sender then says to
// keep the existing file, or sends start, data and commit frames. Data goes into a partial file
// with a hidden name, which a later attempt can resume. The commit renames it, or, if it replaces
// something, adds it to a batch.

// maxResumable bounds the partial files that are held open for queued offers.
const maxResumable = 32

// incomingFile is the receiver's state of a file that the sender has offered.
type incomingFile struct {
	parent  *incomingFolder
	name    string
	number  int64       // its position among the offers, from 1
	old     fs.FileInfo // the regular file or the link that it replaces
	answer  answer
	partial *partialFile
	digest  digest

	length    int64 // the bytes that it has added to Status.Bytes
	reused    int64 // the bytes that it has added to Status.Reused
	started   bool  // frameStart has arrived
	sparse    bool  // the source has holes
	elsewhere bool  // the partial file is not in the target's folder
	failed    bool  // further frames about it are ignored
}

// handleOffer queues an offered file, and answers with how much of it the target already has.
// origin identifies the source if that is on this machine.
func (r *receiver) handleOffer(ctx context.Context, parent *incomingFolder, name string, size int64, attrs attributes, origin fileIDs) {
	// Every offer is queued and answered. It counts as refused until the checks have passed.
	r.offered++
	r.queuedFiles++
	f := &incomingFile{parent: parent, name: name, number: r.offered, answer: answer{state: offerRefused}, failed: true}
	r.queue = append(r.queue, queueItem{file: f})
	defer func() { f.answer.writeFrame(r.out) }()
	if parent.dir == nil { // the folder has failed, which was reported
		return
	}

	old, err := parent.checkReplaceable(name)
	if err == nil && old != nil {
		err = r.checkFileOver(entry{parent.dir, name, old}, origin)
	}

	// A file that the target already has needs no permission, so that a repeated copy passes over
	// the read-only files of the first.
	looksSame := old != nil && old.Mode().IsRegular() && old.Size() == size && old.ModTime().Unix() == attrs.modified.Unix()
	if err == nil && old != nil && !looksSame {
		err = checkWritable(entry{parent.dir, name, old})
	}
	if err != nil {
		r.reportFailure(displayPath(f.parent.dir, name), err)
		return
	}

	f.answer = answer{state: hasNothing}
	f.failed = false
	f.old = old
	if !parent.created && size >= blockSize && r.openPartials < maxResumable {
		r.findPartial(ctx, f, size)
	}

	// If the existing file has the same size and time, let the sender compare checksums. An empty
	// file is always sent, because files in /proc only claim to be empty.
	if looksSame && f.partial == nil && size > 0 {
		if file, info, err := openRegular(f.parent.dir, name, os.O_RDONLY, old); err == nil {
			defer file.Close()
			r.answerWithPrefix(ctx, f, hasWhole, blockReader{file, isSparse(info), r.out.blockBuffer}, size)
		}
	}
}

// findPartial looks for an earlier attempt's partial file, and offers to resume after its whole
// blocks.
func (r *receiver) findPartial(ctx context.Context, f *incomingFile, size int64) {
	p := resumePartial(ctx, f.parent.dir, f.name)
	if p == nil {
		return
	}

	reader := blockReader{file: p.file, sparse: true, buffer: r.out.blockBuffer}
	wholeBlocksLength := min(p.size, size) / blockSize * blockSize
	if !r.answerWithPrefix(ctx, f, hasPart, reader, wholeBlocksLength) {
		p.closeForResume()
		return
	}
	f.partial = p
	r.openPartials++
}

// answerWithPrefix hashes the first length bytes of file, and makes them the answer to f's offer.
// It reports whether they could be read.
func (r *receiver) answerWithPrefix(ctx context.Context, f *incomingFile, state targetState, file blockReader, length int64) bool {
	f.digest = r.emptyDigest
	ok := file.hashPrefix(ctx, &f.digest, length)
	if ok {
		f.answer = answer{state, length, f.digest.finalSum(length)}
	}
	return ok
}

// handleContents handles a frame about the file at the head of the queue.
func (r *receiver) handleContents(t frameType) error {
	if len(r.queue) == 0 {
		return protocolError("contents without an offer")
	}

	f := r.queue[0].file
	var err error
	switch {
	case f.failed: // ignore the frames that were already on their way
	case t == frameDrop:
		r.abandonFile(f)
	case t == frameKeep && !f.started && f.answer.state == hasWhole:
		err = r.keepExisting(f, r.in.readAttributes())
	case t == frameStart && !f.started:
		err = r.startFile(f)
	case t == frameData && f.started:
		err = r.writeBlock(f)
	case t == frameCommit && f.started:
		err = r.commitFile(f)
	default:
		err = protocolError("frame type %d out of order", t)
	}

	if err != nil {
		r.abandonFile(f)
		if errors.Is(err, ErrProtocol) {
			return err
		}
		r.reportFailure(displayPath(f.parent.dir, f.name), err)
		r.out.begin(frameCancel).putNumber(f.number).end()
	}

	if isLastFrame := t != frameStart && t != frameData; isLastFrame {
		r.queue = r.queue[1:]
		r.queuedFiles--
		if f.answer.state == hasPart {
			r.openPartials--
		}
	}
	return r.in.err
}

func (r *receiver) abandonFile(f *incomingFile) {
	if f.partial != nil {
		f.partial.discard()
	}
	r.status.Bytes -= f.length
	r.status.Reused -= f.reused
	f.partial = nil
	f.failed = true
}

func (r *receiver) setProgress(f *incomingFile, length int64) {
	r.status.Bytes += length - f.length
	f.length = length
}

func (r *receiver) countReused(f *incomingFile) {
	f.reused = f.answer.length
	r.status.Reused += f.reused
	r.setProgress(f, f.reused)
}

func (f *incomingFile) replacesFile() bool { return f.old != nil && f.old.Mode().IsRegular() }

func (f *incomingFile) oldEntry() entry { return entry{f.parent.dir, f.name, f.old} }

func (f *incomingFile) openOld(flag int) (*os.File, error) {
	file, _, err := openRegular(f.parent.dir, f.name, flag, f.old)
	return file, err
}

// keepExisting keeps a target file whose contents equal the source's, and updates its attributes.
func (r *receiver) keepExisting(f *incomingFile, attrs attributes) error {
	if r.in.err != nil {
		return r.in.err
	}

	if err := r.narrowMode(f, attrs.mode); err != nil {
		return err
	}
	modeChanges := r.Preserve && f.old.Mode() != attrs.mode
	if modeChanges || !f.old.ModTime().Equal(attrs.modified) {
		if err := r.updateInPlace(f, attrs); err != nil {
			return err
		}
	}

	r.warnOfMode(f, attrs.mode)
	r.countReused(f)
	r.status.Files++
	return nil
}

func setAttributes(dir folder, name string, file *os.File, attrs attributes) error {
	return errors.Join(ignoreIfImpossible(setTime(dir, name, file, attrs.modified)), ignoreIfImpossible(file.Chmod(attrs.mode)))
}

func (r *receiver) startFile(f *incomingFile) error {
	resumed := r.in.readFlag()
	f.started = true
	f.sparse = r.in.readFlag()
	switch {
	case !resumed:
		f.digest = r.emptyDigest
	case f.partial == nil:
		return protocolError("there is nothing to resume")
	default:
		r.countReused(f)
	}

	if f.partial != nil {
		return f.partial.setSize(f.length)
	}
	r.smallFile = r.smallFile[:0]
	return nil
}

// ensurePartial creates f's partial file if it has none, and writes the buffered data to it.
func (r *receiver) ensurePartial(f *incomingFile) (err error) {
	if f.partial != nil {
		return nil
	}

	f.partial, err = createPartial(f.parent.dir, f.name)
	if f.replacesFile() && (errors.Is(err, fs.ErrPermission) || disk.ReadOnly(err)) {
		f.partial, err = createPartialElsewhere()
		f.elsewhere = true
	}
	if err != nil {
		return err
	}

	if f.replacesFile() {
		disk.MakePrivate(f.partial.file)
	}
	return f.partial.writeAt(0, r.smallFile)
}

func (r *receiver) writeBlock(f *incomingFile) error {
	offset := int64(binary.BigEndian.Uint64(r.in.readBytes(8)))
	block := r.in.rest
	if offset < f.length || offset > math.MaxInt64-blockSize || len(block) == 0 {
		return protocolError("a block out of order")
	}

	f.digest.add(offset, block)
	r.setProgress(f, offset+int64(len(block)))

	// A small file stays in memory, so that commitFile can create it in one step.
	isShortFirstBlock := offset == 0 && len(block) < blockSize
	if f.partial == nil && isShortFirstBlock && !f.sparse {
		r.smallFile = append(r.smallFile, block...)
		return nil
	}

	if err := r.ensurePartial(f); err != nil {
		return err
	}
	if f.sparse {
		return f.partial.writeSparse(offset, block)
	}
	return f.partial.writeAt(offset, block)
}

// commitFile verifies the checksum, and gives a new file its name. A file that replaces something
// joins the batch.
func (r *receiver) commitFile(f *incomingFile) error {
	attrs := r.in.readAttributes()
	size := r.in.readCount()
	want := checksum(r.in.readBytes(sumSize))
	if size < f.length || f.digest.finalSum(size) != want {
		return errCorrupt
	}
	r.setProgress(f, size)

	small := f.partial == nil && f.old == nil && size == int64(len(r.smallFile))
	ofNewFile := attributes{r.limitNew(f.parent, attrs.mode), attrs.modified}
	if small && f.parent.createWhole(f.name, r.smallFile, ofNewFile) {
		r.status.Files++
		return nil
	}

	// Look again, since the offer may have been hours ago.
	var err error
	if f.old, err = f.parent.checkReplaceable(f.name); err != nil {
		return err
	}
	if f.elsewhere && !f.replacesFile() {
		return errChanged
	}
	if bothEmpty := size == 0 && f.replacesFile() && f.old.Size() == 0; bothEmpty && f.partial == nil {
		return r.keepExisting(f, attrs)
	}

	if err := r.ensurePartial(f); err != nil {
		return err
	}
	p := f.partial
	if err := p.setSize(size); err != nil {
		return err
	}
	if f.old != nil {
		return r.addToBatch(f, attrs)
	}

	if err := setAttributes(p.dir, p.name, p.file, ofNewFile); err != nil {
		return err
	}
	if err := p.publishAs(f.name); err != nil {
		return err
	}
	f.partial = nil
	r.status.Files++
	return nil
}
