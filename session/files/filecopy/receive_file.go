package filecopy

import (
	"context"
	"encoding/binary"
	"errors"
	"io/fs"
	"math"
	"os"
)

// maxResumable bounds the partial files that are held open for queued offers.
const maxResumable = 32

// incomingFile is an offered file.
type incomingFile struct {
	parent  *incomingFolder
	name    string
	number  int64
	old     fs.FileInfo // the regular file that it replaces
	answer  answer
	partial *partial
	digest  digest

	length, reused  int64 // its share of the status
	started, sparse bool
	overLink        bool
	failed          bool // further frames about it are ignored
}

func (r *receiver) offer(ctx context.Context, parent *incomingFolder, name string, size int64, attrs attributes, origin marks) {
	r.offered++
	r.files++
	f := &incomingFile{parent: parent, name: name, number: r.offered, answer: answer{holding: refuses}, failed: true}
	r.queue = append(r.queue, queued{file: f})
	defer func() { f.answer.write(r.out) }()
	if parent.dir == nil {
		return
	}
	old, err := parent.replaceable(name)
	if err == nil && old != nil {
		err = r.checkFileOver(entry{parent.dir, name, old}, origin)
	}
	if err != nil {
		r.fail(pathOf(f.parent.dir, name), err)
		return
	}
	f.answer = answer{}
	f.failed = false
	if old != nil && old.Mode().IsRegular() {
		f.old = old
	}
	f.overLink = old != nil && isLink(old)
	if !parent.created && size >= blockSize && r.resumable < maxResumable {
		r.findPart(ctx, f, size)
	}
	// An empty file is always sent: one in /proc only claims to be.
	if f.partial == nil && f.old != nil && size > 0 && old.Size() == size && old.ModTime().Unix() == attrs.modified.Unix() {
		if file, info, err := openRegular(f.parent.dir, name, os.O_RDONLY, old); err == nil {
			defer file.Close()
			r.hold(ctx, f, holdsWhole, blocks{file, isSparse(info), r.out.block}, size)
		}
	}
}

func (r *receiver) findPart(ctx context.Context, f *incomingFile, size int64) {
	p := resumePartial(ctx, f.parent.dir, f.name)
	if p == nil {
		return
	}
	if !r.hold(ctx, f, holdsPart, blocks{p.file, true, r.out.block}, min(p.size, size)/blockSize*blockSize) {
		p.suspend()
		return
	}
	f.partial = p
	r.resumable++
}

// hold makes the start of a file the answer to an offer, if it can be read.
func (r *receiver) hold(ctx context.Context, f *incomingFile, h holding, file blocks, length int64) bool {
	f.digest = r.empty
	ok := file.hash(ctx, &f.digest, length)
	if ok {
		f.answer = answer{h, length, f.digest.sum(length)}
	}
	return ok
}

func (r *receiver) handleContents(t frameType) error {
	if len(r.queue) == 0 {
		return violation("contents without an offer")
	}
	f := r.queue[0].file
	var err error
	switch {
	case f.failed:
	case t == frameDrop:
		r.abandon(f)
	case t == frameKeep && !f.started && f.answer.holding == holdsWhole:
		err = r.keep(f)
	case t == frameStart && !f.started:
		err = r.start(f)
	case t == frameData && f.started:
		err = r.write(f)
	case t == frameCommit && f.started:
		err = r.commit(f)
	default:
		err = violation("frame type %d out of order", t)
	}
	if err != nil {
		r.abandon(f)
		if errors.Is(err, ErrProtocol) {
			return err
		}
		r.fail(pathOf(f.parent.dir, f.name), err)
		r.out.begin(frameCancel).number(f.number).end()
	}
	if t != frameStart && t != frameData {
		r.queue = r.queue[1:]
		r.files--
		if f.answer.holding == holdsPart {
			r.resumable--
		}
	}
	return r.in.err
}

func (r *receiver) abandon(f *incomingFile) {
	if f.partial != nil {
		f.partial.discard()
	}
	r.status.Bytes -= f.length
	r.status.Reused -= f.reused
	f.partial = nil
	f.failed = true
}

func (r *receiver) advance(f *incomingFile, length int64) {
	r.status.Bytes += length - f.length
	f.length = length
}

func (r *receiver) reuse(f *incomingFile) {
	f.reused = f.answer.length
	r.status.Reused += f.reused
	r.advance(f, f.reused)
}

func (r *receiver) keep(f *incomingFile) error {
	attrs := r.in.attributes()
	if r.in.err != nil {
		return r.in.err
	}
	if f.old.Mode() != attrs.mode || !f.old.ModTime().Equal(attrs.modified) {
		file, _, err := openRegular(f.parent.dir, f.name, os.O_RDONLY, f.old)
		if err != nil {
			return err
		}
		defer file.Close()
		if err := setAttributes(f.parent.dir, f.name, file, attrs); err != nil {
			return err
		}
	}
	r.reuse(f)
	r.status.Files++
	return nil
}

func setAttributes(dir folder, name string, file *os.File, attrs attributes) error {
	return errors.Join(ifPossible(setTime(dir, name, file, attrs.modified)), ifPossible(file.Chmod(attrs.mode)))
}

func (r *receiver) start(f *incomingFile) error {
	resumed := r.in.flag()
	f.started, f.sparse = true, r.in.flag()
	switch {
	case !resumed:
		f.digest = r.empty
	case f.partial == nil:
		return violation("there is nothing to resume")
	default:
		r.reuse(f)
	}
	if f.partial != nil {
		return f.partial.resize(f.length)
	}
	r.small = r.small[:0]
	return nil
}

// spill gives f a partial file, unless it has one, with what was kept in memory.
func (r *receiver) spill(f *incomingFile) (err error) {
	if f.partial != nil {
		return nil
	}
	if f.partial, err = createPartial(f.parent.dir, f.name); err != nil {
		return err
	}
	return f.partial.write(0, r.small)
}

func (r *receiver) write(f *incomingFile) error {
	offset := int64(binary.BigEndian.Uint64(r.in.raw(8)))
	block := r.in.rest
	if offset < f.length || offset > math.MaxInt64-blockSize || len(block) == 0 {
		return violation("a block out of order")
	}
	f.digest.add(offset, block)
	r.advance(f, offset+int64(len(block)))
	if f.partial == nil && offset == 0 && len(block) < blockSize && !f.sparse {
		r.small = append(r.small, block...)
		return nil
	}
	if err := r.spill(f); err != nil {
		return err
	}
	if f.sparse {
		return f.partial.writeSparse(offset, block)
	}
	return f.partial.write(offset, block)
}

func (r *receiver) commit(f *incomingFile) error {
	attrs := r.in.attributes()
	size := r.in.count()
	want := sum(r.in.raw(sumSize))
	if size < f.length || f.digest.sum(size) != want {
		return errCorrupt
	}
	small := f.partial == nil && f.old == nil && size == int64(len(r.small))
	if !small || !f.parent.createWhole(f.name, r.small, attrs) {
		if err := r.commitPartial(f, size, attrs); err != nil {
			return err
		}
	}
	if f.overLink {
		r.fail(pathOf(f.parent.dir, f.name), errLinkReplaced)
	}
	r.advance(f, size)
	r.status.Files++
	return nil
}

func (r *receiver) commitPartial(f *incomingFile, size int64, attrs attributes) error {
	if err := r.spill(f); err != nil {
		return err
	}
	p := f.partial
	if err := p.resize(size); err != nil {
		return err
	}
	if f.old != nil {
		p.inherit(f.name, f.old)
	}
	if err := setAttributes(p.dir, p.name, p.file, attrs); err != nil {
		return err
	}
	if err := p.publish(f.name); err != nil {
		return err
	}
	f.partial = nil
	return nil
}
