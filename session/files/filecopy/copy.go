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

// Copy is the technician's side of a job, over any number of attempts.
type Copy struct {
	Job
	// Progress is called from Run several times a second. It may be nil.
	Progress func(Status)
	// Earlier, unless it is nil, has what other copies of the same command have put into
	// the target folder. Those entries are not replaced, and Result.Taken lists this copy's.
	Earlier Names

	placement placement
}

// Run makes one attempt and closes its connections. Each of from and to leads to
// Serve on a device; one of them may be nil, for this process. An error means that
// the attempt broke off; what could not be copied is in the Result.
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

	sending, receiving := c.orders()
	var replies *frameReader
	if to == nil {
		replies = newFrameReader(localIn)
		start(func() error {
			_, err := receive(ctx, receiving, newFrameReader(from), &frameWriter{to: localOut})
			return err
		})
	} else {
		replies = newFrameReader(to)
		if err := receiving.write(&frameWriter{to: to}); err != nil {
			return Result{}, err
		}
	}
	result, err := c.follow(replies, func(target marks) *frameWriter {
		sending.lineage = target
		if from == nil {
			start(func() error {
				_, err := send(ctx, sending, newFrameReader(localIn), &frameWriter{to: to}, stop)
				return err
			})
			return &frameWriter{to: localOut}
		}
		if to != nil {
			start(func() error { return relay(to, from) })
		}
		sender := &frameWriter{to: from}
		_ = sending.write(sender) // the next flush returns the error
		return sender
	})
	if err != nil {
		stop(err)
		return result, context.Cause(ctx)
	}
	return result, nil
}

func (c *Copy) orders() (sending, receiving order) {
	sending = order{Job: c.Job}
	rand.Read(sending.key[:]) // never fails
	receiving = order{Job: c.Job, receive: true, placement: c.placement, key: sending.key, taken: c.Earlier}
	sending.Target = ""
	receiving.Sources = nil
	for _, s := range c.Sources {
		receiving.Sources = append(receiving.Sources, topName(s))
	}
	return sending, receiving
}

// follow reads the receiver's replies until it is done. Once it is ready, connect
// starts the sender, to which answers are passed on.
func (c *Copy) follow(in *frameReader, connect func(target marks) *frameWriter) (result Result, _ error) {
	for {
		t, err := in.next()
		switch connected := in.replies != nil; {
		case err != nil:
			return result, err
		case t == frameReady && !connected:
			c.placement = placement(in.count())
			in.replies = connect(marks(in.optionalText()))
		case (t == frameAnswer || t == frameCancel) && connected:
			in.replies.begin(t).raw(in.rest).end()
		case t == frameStatus:
			result.Status = readStatus(in)
			if c.Progress != nil {
				c.Progress(result.Status)
			}
		case t == frameTaken && len(c.Earlier)+len(result.Taken) < maxTaken:
			name := in.text()
			if len(name) > maxName {
				return result, violation("a name of %d bytes", len(name))
			}
			result.Taken = append(result.Taken, name)
		case t == frameFailure:
			result.add(readFailure(in))
		case t == frameDone:
			result.NewFolder = c.placement == asTarget && result.Folders > 0
			return result, nil
		default:
			return result, violation("frame type %d from the receiver", t)
		}
	}
}

// relay never ends well: a sender stays connected until it is hung up on.
func relay(to io.Writer, from io.Reader) error {
	if _, err := io.CopyBuffer(to, from, make([]byte, 2*blockSize)); err != nil {
		return err
	}
	return io.ErrUnexpectedEOF
}

// Serve is a device's end of one attempt. It returns when the technician hangs up,
// with a summary for the audit log, and closes conn.
func Serve(ctx context.Context, conn io.ReadWriteCloser) (summary string, err error) {
	defer conn.Close()
	winfs.DisguisePlaceholders()
	in := newFrameReader(conn)
	out := &frameWriter{to: conn}
	o, err := readOrder(in)
	var status Status
	switch {
	case err != nil:
	case o.receive:
		summary = "received"
		if status, err = receive(ctx, o, in, out); err == nil {
			// Closing with unread input could discard the last replies.
			_, err = io.Copy(io.Discard, conn)
		}
	default:
		summary = "sent"
		status, err = send(ctx, o, in, out, func(error) { conn.Close() })
	}
	if summary != "" {
		summary = fmt.Sprintf("copy ended; files %s: %d, bytes: %d", summary, status.Files, status.Bytes-status.Reused)
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return summary, err
}
