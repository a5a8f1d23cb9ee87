package filecopy

import (
	"context"
	"errors"
	"io/fs"
	"os"
)

// maxUnsized bounds a file that claims to be empty and is not, as those in /proc.
const maxUnsized = 64 << 20

var errUnwanted = errors.New("the receiver cannot write the file")

func (s *sender) sendOrDrop(ctx context.Context, e entry, a answer) {
	err := s.sendFile(ctx, e, a)
	if err == nil || !s.active(ctx) { // dropping would delete what can be resumed
		return
	}
	if !errors.Is(err, errUnwanted) {
		s.fail(pathOf(e.dir, e.name), err)
	}
	s.out.begin(frameDrop).end()
}

func (s *sender) sendFile(ctx context.Context, e entry, a answer) error {
	if a.holding == refuses {
		return errUnwanted
	}
	f, info, err := openRegular(e.dir, e.name, os.O_RDONLY, e.info)
	if err != nil {
		return err
	}
	defer f.Close()
	file := blocks{file: f, sparse: isSparse(info), buffer: s.out.block}
	d := s.empty
	from := a.length
	to := info.Size()
	usable := a.holding == holdsWhole && from == to || a.holding == holdsPart && from <= to
	if !usable || !file.hash(ctx, &d, from) || d.sum(from) != a.sum {
		d = s.empty
		from = 0
	} else if a.holding == holdsWhole {
		s.out.begin(frameKeep).attributes(attributesOf(info)).end()
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if to == 0 {
		to = maxUnsized
	}
	s.out.begin(frameStart).flag(from > 0).flag(file.sparse).end()
	size, err := file.read(ctx, from, to, func(offset int64, block []byte) error {
		if s.cancelled.Load() == s.taken {
			return errUnwanted
		}
		d.add(offset, block)
		s.out.data(offset, len(block))
		s.status.Bytes += int64(len(block))
		return s.out.err
	})
	if err == nil {
		err = checkUnchanged(f, info, size)
	}
	if errors.Is(err, errGrew) {
		// Only appending leaves what was sent intact. A file without a size may differ on every read.
		if again := s.empty; info.Size() > 0 && (!file.hash(ctx, &again, size) || again.sum(size) != d.sum(size)) {
			return errChanged
		}
		s.fail(pathOf(e.dir, e.name), err)
	} else if err != nil {
		return err
	}
	sum := d.sum(size)
	s.out.begin(frameCommit).attributes(attributesOf(info)).number(size).raw(sum[:]).end()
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
	case after.Size() > before.Size() && read >= before.Size(), before.Size() == 0 && read == maxUnsized:
		return errGrew
	case after.Size() != before.Size(), before.Size() > 0 && !after.ModTime().Equal(before.ModTime()):
		return errChanged
	}
	return nil
}
