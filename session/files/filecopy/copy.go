package filecopy

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"sync"

	"warren/session/files/winfs"
)

// Copy is the technician's side of a job. It connects the sender to the receiver, over any number
// of attempts.
type Copy struct {
	Job
	// Progress is called from Run several times a second. It may be nil.
	Progress func(Status)
	// Earlier, unless it is nil, holds the names that other copies of the same command have put
	// into the target folder. Those entries are not replaced, and Result.Taken lists this copy's
	// names.
	Earlier Names

	placement placement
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

	result, err := c.readReplies(replies, func(targetLineage fileIDs) *frameWriter {
		sending.lineage = targetLineage
		if from == nil {
			start(func() error {
				_, err := runSender(ctx, sending, newFrameReader(localIn), &frameWriter{to: to}, stop)
				return err
			})
			return &frameWriter{to: localOut}
		}

		if to != nil {
			start(func() error { return relayFrames(to, from) })
		}
		sender := &frameWriter{to: from}
		_ = sending.writeFrames(sender) // the next flush returns the error
		return sender
	})
	if err != nil {
		stop(err)
		return result, context.Cause(ctx)
	}
	return result, nil
}

// splitJob returns the sender's and the receiver's part of the job, with a new digest key.
func (c *Copy) splitJob() (sending, receiving endpointJob) {
	sending = endpointJob{Job: c.Job}
	rand.Read(sending.key[:]) // never fails
	receiving = endpointJob{Job: c.Job, receive: true, placement: c.placement, key: sending.key, taken: c.Earlier}

	sending.Target = ""
	receiving.Sources = nil
	for _, s := range c.Sources {
		receiving.Sources = append(receiving.Sources, topName(s))
	}
	return sending, receiving
}

// readReplies reads the receiver's replies until the receiver is done. When the receiver is ready,
// it calls connect to start the sender, and then forwards the answers to offers to the sender.
func (c *Copy) readReplies(in *frameReader, connect func(targetLineage fileIDs) *frameWriter) (result Result, _ error) {
	for {
		t, err := in.nextFrame()
		switch connected := in.replies != nil; {
		case err != nil:
			return result, err
		case t == frameReady && !connected:
			c.placement = placement(in.readCount())
			in.replies = connect(fileIDs(in.readOptionalText()))
		case (t == frameAnswer || t == frameCancel) && connected:
			in.replies.begin(t).putBytes(in.rest).end()
		case t == frameStatus:
			result.Status = readStatus(in)
			if c.Progress != nil {
				c.Progress(result.Status)
			}
		case t == frameTaken && len(c.Earlier)+len(result.Taken) < maxTaken:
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
	case err != nil:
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
