package filecopy

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/pkg/sftp"

	"warren/session/files/winfs"
)

// Copy is the technician's side of one `warren cp` job. It connects the sender, which reads the
// sources, to the receiver, which writes the target. Each of these ends runs on a device or in this
// process. The sender offers each file, the receiver answers how much of it the target has, and the
// sender sends the rest. So after an interruption, another attempt resumes the job.
//
//	sender --- offers, contents ---> receiver
//	   ^--- answers --- Copy <--- answers, progress, failures
type Copy struct {
	Job
	// Progress is called from Run several times a second. It may be nil.
	Progress func(Status)
	// Earlier, unless it is nil, holds the names that other copies of the same command have put
	// into the target folder. Those entries are not replaced, and Result.Taken lists this copy's
	// names.
	Earlier Names
	// OpenTarget, unless it is nil, is called for a receiver of the previous release: see modeGuard.
	OpenTarget func(context.Context) (*sftp.Client, error)

	placement placement // into the target folder or under the target's name; kept for all attempts
}

// Run makes one attempt, and closes its connections. from and to are connections to Serve on a
// device. One of them may be nil, which means this process. An error means that the attempt was
// interrupted; entries that could not be copied are listed in the Result.
func (c *Copy) Run(ctx context.Context, from, to io.ReadWriteCloser) (Result, error) {
	winfs.DisguisePlaceholders()
	ctx, stop := context.WithCancelCause(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop(nil)

	start := func(work func() error) {
		running.Go(func() {
			if err := work(); err != nil {
				stop(err)
			}
		})
	}

	localIn, localOut := io.Pipe() // replies from or to the local end
	running.Go(func() {
		<-ctx.Done()
		for _, end := range []io.Closer{from, to, localIn} {
			if end != nil {
				end.Close()
			}
		}
	})

	// Start the receiver first, here or by sending the device its job.
	sending, receiving := c.splitJob()
	var replies *frameReader
	if to == nil {
		replies = newFrameReader(localIn)
		start(func() error {
			_, err := runReceiver(ctx, receiving, newFrameReader(from), &frameWriter{to: localOut})
			return err
		})
	} else {
		replies = newFrameReader(to)
		if err := receiving.writeFrames(&frameWriter{to: to}); err != nil {
			return Result{}, err
		}
	}

	// The sender starts once the receiver is ready. It needs targetLineage, the IDs of the target
	// folder and its ancestors, to refuse copying a folder into itself.
	guard := &modeGuard{target: c.Target}
	startSender := func(targetLineage fileIDs, keepsModes bool) *frameWriter {
		sending.lineage = targetLineage
		var receiver io.Writer = to
		if !keepsModes && !c.Preserve && c.OpenTarget != nil {
			guard.placement = c.placement
			guardIn, guardOut := io.Pipe()
			context.AfterFunc(ctx, func() { guardOut.Close() })
			start(func() error { return guard.relay(ctx, c.OpenTarget, to, guardIn) })
			receiver = guardOut
		}

		if from == nil {
			start(func() error {
				_, err := runSender(ctx, sending, newFrameReader(localIn), &frameWriter{to: receiver}, stop)
				return err
			})
			return &frameWriter{to: localOut}
		}

		if to != nil { // both ends are devices
			start(func() error { return relayFrames(receiver, from) })
		}
		sender := &frameWriter{to: from}
		_ = sending.writeFrames(sender) // the next flush returns the error
		return sender
	}

	result, err := c.readReplies(replies, startSender)
	if err != nil {
		stop(err)
		err = context.Cause(ctx)
	}
	if refused, ok := errors.AsType[opensError](err); ok {
		result.addFailure(refused.Failure)
		err = nil
	}
	if guard.replaces.Load() && result.Files > 0 {
		result.addFailure(Failure{Cause: Warning, AtTarget: true, Path: c.Target, Message: olderReceiverWarning})
	}
	return result, err
}

// splitJob returns the sender's and the receiver's part of the job, with a new digest key.
func (c *Copy) splitJob() (sending, receiving endpointJob) {
	sending = endpointJob{Job: c.Job}
	rand.Read(sending.key[:]) // never fails
	receiving = endpointJob{Job: c.Job, receive: true, placement: c.placement, key: sending.key, takenNames: c.Earlier}

	// Neither end learns the other's folders.
	sending.Target = ""
	receiving.Sources = nil
	for _, s := range c.Sources {
		receiving.Sources = append(receiving.Sources, topName(s))
	}
	return sending, receiving
}

// readReplies reads the receiver's replies until the receiver is done. When the receiver is ready,
// it calls startSender, and from then on forwards the receiver's answers to the returned writer.
func (c *Copy) readReplies(in *frameReader, startSender func(targetLineage fileIDs, keepsModes bool) *frameWriter) (result Result, _ error) {
	for {
		t, err := in.nextFrame()
		switch senderStarted := in.replies != nil; {
		case err != nil:
			return result, err
		case t == frameReady && !senderStarted:
			c.placement = placement(in.readCount())
			in.replies = startSender(fileIDs(in.readText()), in.readOptionalFlag())
		case (t == frameAnswer || t == frameCancel) && senderStarted:
			in.replies.begin(t).putBytes(in.rest).end() // forward it to the sender
		case t == frameStatus:
			result.Status = readStatus(in)
			if c.Progress != nil {
				c.Progress(result.Status)
			}
		case t == frameTaken && len(c.Earlier)+len(result.Taken) < maxTaken: // a name that is now in use
			name := in.readText()
			if len(name) > maxName {
				return result, protocolError("a name of %d bytes", len(name))
			}
			result.Taken = append(result.Taken, name)
		case t == frameFailure:
			result.addFailure(readFailure(in))
		case t == frameDone:
			result.NewFolder = c.placement == asTarget && result.Folders > 0
			return result, nil
		default:
			return result, protocolError("frame type %d from the receiver", t)
		}
	}
}

// relayFrames copies from the sender to the receiver. It always returns an error, because a sender
// stays connected until the technician's side disconnects.
func relayFrames(to io.Writer, from io.Reader) error {
	if _, err := io.CopyBuffer(to, from, make([]byte, 2*blockSize)); err != nil {
		return err
	}
	return io.ErrUnexpectedEOF
}

// Serve runs a device's end of one attempt. When the technician disconnects, it closes conn and
// returns a summary for the audit log.
func Serve(ctx context.Context, conn io.ReadWriteCloser) (summary string, err error) {
	defer conn.Close()
	winfs.DisguisePlaceholders()

	in := newFrameReader(conn)
	out := &frameWriter{to: conn}
	job, err := readEndpointJob(in)

	var status Status
	switch {
	case err != nil: // no job, so nothing to summarise
	case job.receive:
		summary = "received"
		if status, err = runReceiver(ctx, job, in, out); err == nil {
			// Closing with unread input could discard the last replies.
			_, err = io.Copy(io.Discard, conn)
		}
	default:
		summary = "sent"
		status, err = runSender(ctx, job, in, out, func(error) { conn.Close() })
	}

	if summary != "" {
		summary = fmt.Sprintf("copy ended; files %s: %d, bytes: %d", summary, status.Files, status.Bytes-status.Reused)
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return summary, err
}
