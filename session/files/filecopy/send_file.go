package filecopy

import (
	"context"
	"errors"
	"io/fs"
	"os"
)

// maxUnsized limits the bytes read from a file that only claims to be empty, as in /proc.
const maxUnsized = 64 << 20

var errUnwanted = errors.New("the receiver cannot write the file")

// sendOrDrop sends a file that was offered (announced) to the receiver of a copy. The answer a has
// the length and checksum of the data that the receiver already has. If sending fails, sendOrDrop
// tells the receiver to drop the file.
func (s *sender) sendOrDrop(ctx context.Context, e entry, a answer) {
	err := s.sendFile(ctx, e, a)
	if err == nil || !s.isActive(ctx) { // after an interruption, keep the partial file for resuming
		return
	}

	if !errors.Is(err, errUnwanted) {
		s.reportFailure(displayPath(e.dir, e.name), err)
	}
	s.out.begin(frameDrop).end()
}

// sendFile sends the part of a file that the receiver lacks, according to its answer a.
func (s *sender) sendFile(ctx context.Context, e entry, a answer) error {
	if a.state == offerRefused {
		return errUnwanted
	}

	f, info, err := openRegular(e.dir, e.name, os.O_RDONLY, e.info)
	if err != nil {
		return err
	}
	defer f.Close()

	file := blockReader{file: f, sparse: isSparse(info), buffer: s.out.blockBuffer}
	hash := s.emptyDigest
	from := a.length
	to := info.Size()

	// If the receiver's data matches this file, keep it or continue after it. Otherwise start over.
	mayKeep := a.state == hasWhole && from == to
	mayResume := a.state == hasPart && from <= to
	usable := mayKeep || mayResume
	if !usable || !file.hashPrefix(ctx, &hash, from) || hash.finalSum(from) != a.sum {
		hash = s.emptyDigest
		from = 0
	} else if a.state == hasWhole {
		s.out.begin(frameKeep).putAttributes(sourceAttributes(f, info)).end()
		return nil
	}

	if err := ctx.Err(); err != nil {
		return err
	}
	if to == 0 {
		to = maxUnsized
	}

	resumed := from > 0
	s.out.begin(frameStart).putFlag(resumed).putFlag(file.sparse).end()
	size, err := file.readRange(ctx, from, to, func(offset int64, block []byte) error {
		if s.cancelled.Load() == s.dequeued { // the receiver has cancelled the current file
			return errUnwanted
		}
		hash.add(offset, block)
		s.out.sendBlock(offset, len(block))
		s.status.Bytes += int64(len(block))
		return s.out.err
	})

	if err == nil {
		err = checkUnchanged(f, info, size)
	}
	if errors.Is(err, errGrew) {
		// Hash the sent part again: it is intact only if the file was merely appended to. A file
		// without a size is exempt, since it may differ on every read.
		if reread := s.emptyDigest; info.Size() > 0 && (!file.hashPrefix(ctx, &reread, size) || reread.finalSum(size) != hash.finalSum(size)) {
			return errChanged
		}
		s.reportFailure(displayPath(e.dir, e.name), err) // only a warning
	} else if err != nil {
		return err
	}

	sum := hash.finalSum(size)
	s.out.begin(frameCommit).putAttributes(sourceAttributes(f, info)).putNumber(size).putBytes(sum[:]).end()
	s.status.Files++
	return nil
}

// checkUnchanged looks for writes during the copy of a file that took more than
// one read.
func checkUnchanged(f *os.File, before fs.FileInfo, read int64) error {
	if read == before.Size() && read <= blockSize {
		return nil
	}

	after, err := f.Stat()
	switch {
	case err != nil:
		return err
	case after.Size() > before.Size() && read >= before.Size(),
		before.Size() == 0 && read == maxUnsized:
		return errGrew
	case after.Size() != before.Size(), before.Size() > 0 && !after.ModTime().Equal(before.ModTime()):
		return errChanged
	}
	return nil
}
