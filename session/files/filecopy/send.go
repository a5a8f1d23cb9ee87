package filecopy

import (
	"context"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync/atomic"
)

// sender is the end of `warren cp` that reads files. It walks the sources, and offers (announces)
// each file to the receiver, which answers how much of it the target already has. Offered files
// wait in a queue, so that no file costs a round trip, and their contents are sent in that order.
type sender struct {
	endpointJob
	out         *frameWriter
	emptyDigest digest       // the initial state of every file's checksum
	idKey       fileIDKey    // derives the file IDs that reveal a copy onto itself
	sameMachine bool         // the receiver is on this machine
	answers     chan answer  // in the order of the offers
	cancelled   atomic.Int64 // the number of a file that the receiver has given up
	dequeued    int64        // files that have left the queue, and so the current file's number

	queue         []entry // offered files, and folders to close after them
	queuedFiles   int
	queuedFolders int
	status        Status
}

// entry is a name in a folder. In the queue, an entry without info marks the end of the folder.
type entry struct {
	dir  folder
	name string
	info fs.FileInfo
}

// source is a top-level entry.
type source struct {
	path string
	name string // its name at the target
}

// runSender runs the sending end of one attempt. It returns when the input ends, with the reason.
// hangUp must unblock in and out.
func runSender(ctx context.Context, job endpointJob, in *frameReader, out *frameWriter, hangUp func(error)) (Status, error) {
	empty, err := newDigest(job.key)
	if err != nil {
		return Status{}, err
	}

	s := &sender{endpointJob: job, out: out, emptyDigest: empty, answers: make(chan answer, fileWindow), idKey: job.newIDKey()}
	// The lineage holds the IDs of the receiver's machine, its target folder and all ancestors.
	s.sameMachine = job.lineage.containsID(s.idKey.machineID())

	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	readerDone := make(chan struct{})
	go func() { // waited for below
		defer close(readerDone)
		err := s.readAnswers(in)
		stop(err)
		hangUp(err)
	}()

	if err := s.sendAll(ctx); err != nil {
		stop(err)
		hangUp(err)
	}
	<-readerDone
	return s.status, context.Cause(ctx)
}

func (s *sender) readAnswers(in *frameReader) error {
	for {
		t, err := in.nextFrame()
		switch {
		case err != nil:
			return err
		case t == frameCancel:
			s.cancelled.Store(in.readCount())
		case t == frameAnswer && len(s.answers) < cap(s.answers):
			s.answers <- readAnswer(in)
		default:
			return protocolError("unexpected frame type %d from the receiver", t)
		}
	}
}

func (s *sender) isActive(ctx context.Context) bool { return ctx.Err() == nil && s.out.err == nil }

func (s *sender) reportFailure(path string, err error) { failureOf(path, err).writeFrame(s.out) }

func (s *sender) sendAll(ctx context.Context) error {
	sources := s.findSources()

	// Measure the sources first, if the job asks for totals.
	var total Status
	for i := 0; s.Count && i < len(sources); i++ {
		if e, err := s.locateSource(sources[i].path); err == nil {
			measureTree(ctx, e, 0, &total)
		}
	}
	s.out.begin(frameBegin).putNumber(int64(len(sources))).putNumber(total.Files).putNumber(total.Bytes).end()

	sent := map[string]bool{}
	for _, src := range sources {
		e, err := s.locateSource(src.path)
		if err == nil && sent[src.name] && !e.info.IsDir() {
			err = errSameName
		}
		if err != nil {
			s.reportFailure(src.path, err)
			continue
		}

		// Folders of the same name merge at the target, and so does a source such as "dir/."
		// (contentsOnly). The answers must then reflect all files offered so far.
		if sent[src.name] || sent[contentsOnly] || src.name == contentsOnly {
			s.drainQueue(ctx)
		}
		sent[src.name] = true
		s.walkEntry(ctx, e, src.name, 0)
	}

	s.drainQueue(ctx)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	s.out.begin(frameDone).end()
	return s.out.flush()
}

func (s *sender) findSources() (sources []source) {
	seen := map[string]bool{}
	for _, pattern := range s.Sources {
		var paths []string
		local, err := sourcePath(pattern)
		if err == nil {
			paths, err = expandPattern(local)
		}
		if err != nil {
			s.reportFailure(pattern, err)
			continue
		}

		for _, p := range paths {
			if !seen[p] {
				seen[p] = true
				sources = append(sources, source{p, topName(p)})
			}
		}
	}
	return sources
}

// locateSource finds a top-level entry. As usual, a trailing slash follows a link.
func (s *sender) locateSource(p string) (entry, error) {
	if s.Follow || strings.HasSuffix(p, "/") {
		resolved, err := filepath.EvalSymlinks(p)
		if err != nil {
			return entry{}, err
		}
		p = filepath.ToSlash(resolved)
	}

	info, err := os.Lstat(p)
	switch {
	case err != nil: // returned below
	case info.IsDir() && !s.Recursive:
		err = errNotRecursive
	case info.IsDir() && s.lineage.containsID(s.idKey.fileID(info)):
		err = errIntoItself
	case isSpecial(info):
		err = errSpecial
	}

	dir, name := path.Split(p)
	return entry{namedFolder(dir), name, info}, err
}

func isSpecial(info fs.FileInfo) bool { return info.Mode().Type()&^(fs.ModeDir|fs.ModeSymlink) != 0 }

// measureTree adds a tree's files and bytes to total. It ignores errors, which walkEntry reports.
func measureTree(ctx context.Context, e entry, depth int, total *Status) {
	if e.info.Mode().IsRegular() {
		total.Files++
		total.Bytes += e.info.Size()
	}
	if !e.info.IsDir() || depth == maxDepth {
		return
	}

	dir, err := openFolder(e.dir, e.name, e.info)
	if err != nil {
		return
	}
	defer dir.Close()

	_ = eachName(dir, func(name string) bool {
		if info, err := dir.Lstat(name); err == nil {
			measureTree(ctx, entry{dir, name, info}, depth+1, total)
		}
		return ctx.Err() == nil
	})
}

func (s *sender) walkEntry(ctx context.Context, e entry, targetName string, depth int) {
	var err error
	switch e.info.Mode().Type() {
	case 0: // a regular file
		s.out.begin(frameOffer).putText(targetName).putAttributes(attributesOf(e.info)).
			putNumber(e.info.Size()).putText(s.originIDs(e)).end()
		s.queuedFiles++
		s.enqueue(ctx, e)
	case fs.ModeDir:
		err = s.walkFolder(ctx, e, targetName, depth)
	case fs.ModeSymlink:
		var target string
		if target, err = e.dir.Readlink(e.name); err == nil {
			s.out.begin(frameLink).putText(targetName).putAttributes(attributesOf(e.info)).
				putText(filepath.ToSlash(target)).putText(s.originIDs(e)).end()
		}
	default:
		err = errSkipped
	}
	if err != nil {
		s.reportFailure(displayPath(e.dir, e.name), err)
	}
}

func (s *sender) walkFolder(ctx context.Context, e entry, targetName string, depth int) error {
	if depth == maxDepth {
		return errTooDeep
	}
	dir, err := openFolder(e.dir, e.name, e.info)
	if err != nil {
		return err
	}

	attrs := attributesOf(e.info)
	if open, err := dir.OpenFile(".", os.O_RDONLY|noBlock, 0); err == nil { // otherwise the listing fails too
		attrs = sourceAttributes(open, e.info)
		open.Close()
	}

	s.out.begin(frameEnter).putText(targetName).putAttributes(attrs).putText(s.originIDs(e)).end()
	err = eachName(dir, func(name string) bool {
		if info, err := dir.Lstat(name); err != nil {
			s.reportFailure(displayPath(dir, name), err)
		} else {
			s.walkEntry(ctx, entry{dir, name, info}, name, depth+1)
		}
		return s.isActive(ctx)
	})

	if s.isActive(ctx) {
		s.out.begin(frameLeave).end()
	}
	s.queuedFolders++
	s.enqueue(ctx, entry{dir: dir})
	return err
}

// enqueue adds e. A full queue is emptied by half, so that offers and answers travel
// in large batches.
func (s *sender) enqueue(ctx context.Context, e entry) {
	s.queue = append(s.queue, e)
	if s.queuedFiles < fileWindow && s.queuedFolders < folderWindow {
		return
	}
	for s.queuedFiles > fileWindow/2 || s.queuedFolders > folderWindow/2 {
		s.sendNextQueued(ctx)
	}
}

func (s *sender) drainQueue(ctx context.Context) {
	for len(s.queue) > 0 {
		s.sendNextQueued(ctx)
	}
}

// sendNextQueued takes the head of the queue. It closes a folder, or waits for the answer to a
// file's offer and sends the file.
func (s *sender) sendNextQueued(ctx context.Context) {
	e := s.queue[0]
	s.queue = s.queue[1:]
	if e.info == nil {
		s.queuedFolders--
		e.dir.Close()
		return
	}

	s.queuedFiles--
	s.dequeued++
	if !s.isActive(ctx) {
		return
	}
	// Flush before waiting, since the offer may still be in the buffer.
	if len(s.answers) == 0 && s.out.flush() != nil {
		return
	}

	select {
	case a := <-s.answers:
		s.sendOrDrop(ctx, e, a)
	case <-ctx.Done():
	}
}
