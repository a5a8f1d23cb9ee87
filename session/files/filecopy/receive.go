package filecopy

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"time"
)

const statusInterval = 100 * time.Millisecond

// receiver writes what a sender offers. Its frame handlers return an error only to
// end the attempt; trouble with one entry goes to fail.
type receiver struct {
	order
	in        *frameReader
	out       *frameWriter
	empty     digest
	target    target
	requested requested
	markKey   markKey

	open           []*incomingFolder // from the target down to the current folder
	queue          []queued
	files, folders int    // in the queue
	resumable      int    // partial files that the queue holds open
	small          []byte // the current file, while it is shorter than a block
	offered        int64
	named          int  // top-level entries that were reported as taken
	placed         bool // a top-level entry has arrived
	finished       bool

	status   Status
	reported time.Time
}

// queued is an offered file, or a folder to finish after the files before it.
type queued struct {
	file   *incomingFile
	folder *incomingFolder
}

func receive(ctx context.Context, o order, in *frameReader, out *frameWriter) (Status, error) {
	empty, err := newDigest(o.key)
	if err != nil {
		return Status{}, err
	}
	r := &receiver{order: o, in: in, out: out, empty: empty, requested: newRequested(o.Sources), markKey: o.markKey()}
	if r.Target, err = targetPath(o.Target); err == nil {
		r.placement = r.place()
		r.target, err = r.openTarget()
	}
	if err != nil {
		r.fail(o.Target, err)
	} else if err = r.run(ctx); errors.Is(err, ErrProtocol) {
		r.fail(o.Target, err)
	} else if err != nil {
		return r.status, err
	}
	r.status.write(out)
	out.begin(frameDone).end()
	return r.status, out.flush()
}

func (r *receiver) run(ctx context.Context) error {
	r.open = []*incomingFolder{{dir: r.target.dir}}
	defer r.release()
	r.in.replies = r.out
	r.out.begin(frameReady).number(int64(r.placement)).text(string(r.markKey.lineage(r.target.dir))).end()
	for !r.finished {
		t, err := r.in.next()
		if err == nil {
			err = r.handle(ctx, t)
		}
		if err != nil {
			return err
		}
		for len(r.queue) > 0 && r.queue[0].folder != nil && !r.finished {
			r.finishFolder(r.queue[0].folder)
			r.queue = r.queue[1:]
			r.folders--
		}
		if time.Since(r.reported) >= statusInterval {
			r.reported = time.Now()
			r.status.write(r.out)
			if err := r.out.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *receiver) handle(ctx context.Context, t frameType) error {
	switch t {
	case frameBegin:
		sources := r.in.count()
		r.status.TotalFiles, r.status.TotalBytes = r.in.count(), r.in.count()
		if sources > 1 && r.target.name != "" {
			r.needFolder()
		}
	case frameEnter, frameLink, frameOffer:
		return r.handleEntry(ctx, t)
	case frameLeave:
		last := len(r.open) - 1
		if last == 0 || r.folders == folderWindow {
			return violation("it left too many folders")
		}
		r.queue = append(r.queue, queued{folder: r.open[last]})
		r.open = r.open[:last]
		r.folders++
	case frameStart, frameData, frameCommit, frameKeep, frameDrop:
		return r.handleContents(t)
	case frameFailure:
		f := readFailure(r.in)
		f.AtTarget = false
		f.write(r.out)
	case frameDone:
		if len(r.queue) > 0 || len(r.open) > 1 {
			return violation("it stopped halfway")
		}
		r.finished = true
	default:
		return violation("frame type %d from the sender", t)
	}
	return r.in.err
}

func (r *receiver) handleEntry(ctx context.Context, t frameType) error {
	name := r.in.text()
	attrs := r.in.attributes()
	if r.in.err != nil {
		return r.in.err
	}
	name, err := r.admit(name, t == frameEnter)
	if err != nil || r.finished {
		return err
	}
	parent := r.open[len(r.open)-1]
	if parent.dir != nil && name != contents {
		err := parent.names.admit(parent.dir, name)
		if err == nil && t != frameEnter {
			err = r.take(name)
		}
		if err != nil {
			r.fail(filepath.Clean(parent.dir.Name())+string(filepath.Separator)+name, err)
			parent = &incomingFolder{} // which refuses it silently
		}
	}
	switch t {
	case frameEnter:
		r.enter(parent, name, attrs, marks(r.in.optionalText()))
	case frameLink:
		target := r.in.text()
		origin := marks(r.in.optionalText())
		if r.in.err == nil {
			r.link(parent, name, target, attrs, origin)
		}
	default:
		if r.files == fileWindow {
			return violation("too many offers")
		}
		r.offer(ctx, parent, name, r.in.count(), attrs, marks(r.in.optionalText()))
	}
	return r.in.err
}

// admit checks a name from the sender, and returns the name to write.
func (r *receiver) admit(name string, isFolder bool) (string, error) {
	top := len(r.open) == 1
	switch {
	case !validName(name) && (!top || !isFolder || name != contents):
		return "", violation("%.80q is not a valid file name here", name)
	case isFolder && (!r.Recursive || len(r.open) > maxDepth),
		top && (!r.requested.has(name) || r.placed && r.target.name != ""):
		return "", violation("%.80q was not asked for", name)
	case !top || r.target.name == "":
		return name, nil
	case !isFolder && strings.HasSuffix(r.Target, "/"):
		r.needFolder()
	}
	r.placed = true
	return r.target.name, nil
}

// take keeps the sources of one command from overwriting each other, where they come
// from several senders.
func (r *receiver) take(name string) error {
	switch {
	case r.taken == nil || len(r.open) > 1:
		return nil
	case r.taken[name]:
		return errTaken
	case len(r.taken)+r.named >= maxTaken:
		return errTooMany
	case len(name) <= maxName: // a longer one will fail
		r.named++
		r.out.begin(frameTaken).text(name).end()
	}
	return nil
}

func (r *receiver) needFolder() {
	r.fail(r.Target, r.whyNoFolder())
	r.finished = true
}

// fail reports an entry. A full disk ends the attempt.
func (r *receiver) fail(path string, err error) {
	f := failureOf(path, err)
	f.AtTarget = true
	f.write(r.out)
	r.finished = r.finished || f.Cause == Full
}

// release closes what is still open, and leaves what can be resumed.
func (r *receiver) release() {
	for _, q := range r.queue {
		if q.folder != nil {
			q.folder.close()
		} else if q.file.partial != nil {
			q.file.partial.suspend()
		}
	}
	for _, f := range r.open {
		f.close()
	}
}
