package filecopy

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"time"
)

const statusInterval = 100 * time.Millisecond

// receiver is the end of `warren cp` that writes files. The sender, which it does not trust, walks
// a tree and offers (announces) each file. The receiver answers how much of the file it has, and
// queues it. The contents arrive later, in the order of the offers. An entry is a file, folder or
// link, and is top-level if it is one of the command's sources.
//
// Frame handlers return an error only to end the whole attempt. They pass the failure of a single
// entry to reportFailure.
type receiver struct {
	endpointJob
	in          *frameReader
	out         *frameWriter
	emptyDigest digest         // the initial state of every file's checksum
	target      target         // the opened Target; its name is set if the only source gets that name
	requested   requestedNames // the top-level names that the user asked for
	idKey       fileIDKey      // derives the file IDs that reveal a copy onto itself

	folderStack    []*incomingFolder // from the target down to the current folder
	queue          []queueItem
	queuedFiles    int
	queuedFolders  int
	batch          batch  // complete files that have yet to replace their targets
	openPartials   int    // partial files that the queue holds open
	smallFile      []byte // the current file, while it is shorter than a block
	offered        int64  // the number of offers so far
	claimed        int    // top-level names reported with frameTaken
	targetNameUsed bool   // a source has already got the target's name
	finished       bool

	status     Status
	reportedAt time.Time
}

// queueItem is an offered file, or a folder to finish after the files before it.
type queueItem struct {
	file   *incomingFile
	folder *incomingFolder
}

// runReceiver runs the receiving end of one attempt.
func runReceiver(ctx context.Context, job endpointJob, in *frameReader, out *frameWriter) (Status, error) {
	empty, err := newDigest(job.key)
	if err != nil {
		return Status{}, err
	}

	r := &receiver{endpointJob: job, in: in, out: out, emptyDigest: empty, requested: newRequested(job.Sources), idKey: job.newIDKey()}
	if r.Target, err = targetPath(job.Target); err == nil {
		r.placement = r.choosePlacement()
		r.target, err = r.openTarget()
	}

	// A bad target or a protocol violation is reported to the user, and the attempt ends in an
	// orderly way. Any other error is an interruption.
	if err != nil {
		r.reportFailure(job.Target, err)
	} else if err = r.run(ctx); errors.Is(err, ErrProtocol) {
		r.reportFailure(job.Target, err)
	} else if err != nil {
		return r.status, err
	}

	r.status.writeFrame(out)
	out.begin(frameDone).end()
	return r.status, out.flush()
}

func (r *receiver) run(ctx context.Context) error {
	r.folderStack = []*incomingFolder{{dir: r.target.dir}}
	defer r.closeAll()

	// Send the IDs of the target folder and its ancestors, so that the sender can refuse to copy a
	// folder into itself.
	r.in.replies = r.out
	lineage := r.idKey.lineageIDs(r.target.dir)
	r.out.begin(frameReady).putNumber(int64(r.placement)).putText(string(lineage)).putFlag(true).end()

	for !r.finished {
		t, err := r.in.nextFrame()
		if err == nil {
			err = r.handleFrame(ctx, t)
		}
		if err != nil {
			return err
		}

		// A folder at the head of the queue has all its files.
		for len(r.queue) > 0 && r.queue[0].folder != nil && !r.finished {
			r.batch.folders = append(r.batch.folders, r.queue[0].folder)
			r.queue = r.queue[1:]
			r.queuedFolders--
		}

		// With no file queued, the sender may be waiting to offer the same names again.
		if r.batch.isDue() || r.queuedFiles == 0 {
			r.publishBatch()
		}

		if time.Since(r.reportedAt) >= statusInterval {
			r.reportedAt = time.Now()
			r.status.writeFrame(r.out)
			if err := r.out.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *receiver) handleFrame(ctx context.Context, t frameType) error {
	switch t {
	case frameBegin:
		sources := r.in.readCount()
		r.status.TotalFiles = r.in.readCount()
		r.status.TotalBytes = r.in.readCount()
		if sources > 1 && r.target.name != "" { // several sources cannot share one name
			r.abortNotFolder()
		}
	case frameEnter, frameLink, frameOffer:
		return r.handleEntry(ctx, t)
	case frameLeave:
		last := len(r.folderStack) - 1
		if last == 0 || r.queuedFolders == folderWindow {
			return protocolError("it left too many folders")
		}
		r.queue = append(r.queue, queueItem{folder: r.folderStack[last]})
		r.folderStack = r.folderStack[:last]
		r.queuedFolders++
	case frameStart, frameData, frameCommit, frameKeep, frameDrop:
		return r.handleContents(t)
	case frameFailure: // the sender's own failure, passed on to the user
		f := readFailure(r.in)
		f.AtTarget = false
		f.writeFrame(r.out)
	case frameDone:
		if len(r.queue) > 0 || len(r.folderStack) > 1 {
			return protocolError("it stopped halfway")
		}
		r.finished = true
	default:
		return protocolError("frame type %d from the sender", t)
	}
	return r.in.err
}

// handleEntry handles a frame that announces a folder, a link or a file.
func (r *receiver) handleEntry(ctx context.Context, t frameType) error {
	name := r.in.readText()
	attrs := r.in.readAttributes()
	if r.in.err != nil {
		return r.in.err
	}

	name, err := r.resolveName(name, t == frameEnter)
	if err != nil || r.finished {
		return err
	}

	// Refuse a name that collides with an earlier one. The entry is still handled, to keep the
	// queue in step with the sender's.
	parent := r.folderStack[len(r.folderStack)-1]
	if parent.dir != nil && name != contentsOnly {
		err := parent.names.checkAndAdd(parent.dir, name)
		if err == nil && t != frameEnter {
			err = r.claimName(name)
		}
		if err != nil {
			r.reportFailure(filepath.Clean(parent.dir.Name())+string(filepath.Separator)+name, err)
			parent = &incomingFolder{} // a parent without dir refuses the entry silently
		}
	}

	// Each frame ends with the origin: the source's file IDs, if the sender is on this machine.
	switch t {
	case frameEnter:
		r.enterFolder(parent, name, attrs, fileIDs(r.in.readText()))
	case frameLink:
		target := r.in.readText()
		origin := fileIDs(r.in.readText())
		if r.in.err == nil {
			r.createLink(parent, name, target, attrs, origin)
		}
	default: // frameOffer
		if r.queuedFiles == fileWindow {
			return protocolError("too many offers")
		}
		r.handleOffer(ctx, parent, name, r.in.readCount(), attrs, fileIDs(r.in.readText()))
	}
	return r.in.err
}

// resolveName checks a name from the sender, and returns the name to write. A name must be a single
// path element, and a top-level name must be one that the user asked for.
func (r *receiver) resolveName(name string, isFolder bool) (string, error) {
	isTopLevel := len(r.folderStack) == 1
	isTopContents := isTopLevel && isFolder && name == contentsOnly // a source such as "dir/."
	folderRefused := isFolder && (!r.Recursive || len(r.folderStack) > maxDepth)
	targetUsed := r.targetNameUsed && r.target.name != "" // only one source can get the target's name

	switch {
	case !validName(name) && !isTopContents:
		return "", protocolError("%.80q is not a valid file name here", name)
	case folderRefused, isTopLevel && (!r.requested.allowsName(name) || targetUsed):
		return "", protocolError("%.80q was not asked for", name)
	case !isTopLevel || r.target.name == "":
		return name, nil
	case !isFolder && strings.HasSuffix(r.Target, "/"):
		r.abortNotFolder()
	}

	r.targetNameUsed = true
	return r.target.name, nil
}

// claimName reserves a top-level name, so that the sources of one command do not overwrite each
// other if they come from several senders.
func (r *receiver) claimName(name string) error {
	switch {
	case r.takenNames == nil || len(r.folderStack) > 1:
		return nil
	case r.takenNames[name]:
		return errTaken
	case len(r.takenNames)+r.claimed >= maxTaken:
		return errTooMany
	case len(name) <= maxName: // a longer one will fail
		r.claimed++
		r.out.begin(frameTaken).putText(name).end()
	}
	return nil
}

// abortNotFolder ends the attempt because the target would have to be a folder.
func (r *receiver) abortNotFolder() {
	r.reportFailure(r.Target, r.notFolderError())
	r.finished = true
}

// reportFailure reports an entry that could not be written. A full disk ends the attempt.
func (r *receiver) reportFailure(path string, err error) {
	f := failureOf(path, err)
	f.AtTarget = true
	f.writeFrame(r.out)
	r.finished = r.finished || f.Cause == Full
}

// closeAll publishes the complete files, closes the other files and the folders, and keeps the
// partial files that can be resumed.
func (r *receiver) closeAll() {
	r.publishBatch()
	for _, q := range r.queue {
		if q.folder != nil {
			q.folder.close()
		} else if q.file.partial != nil {
			q.file.partial.closeForResume()
		}
	}
	for _, f := range r.folderStack {
		f.close()
	}
}
