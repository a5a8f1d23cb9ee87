package shell

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/session"
	"warren/session/account"
	"warren/session/detach"
	"warren/session/login"
	"warren/session/pam"
)

// readSize is how many bytes are read from a PTY or pipe at a time: two full messages.
const readSize = 2 * maxData

// bulkRead is the size of a read from which on more output is likely to be waiting.
const bulkRead = 512

// Serve implements session.Kind. It runs the shell or command that a technician has requested on
// this device, and exchanges its input and output as frames, the messages of the shell protocol.
func (k *Kind) Serve(ctx context.Context, s session.Stream, r session.Request) error {
	req, err := decodeRequest(r.Payload)
	if err != nil {
		return err
	}
	user, err := account.Find(r)
	if err != nil {
		return err
	}

	// A program's own PAM session applies the account rules, but these start none here. The holder
	// may also be of an older version.
	if req.agentListener || req.hold || req.resume != nil {
		if err := pam.Check(ctx, r, k.hostFiles); err != nil {
			return err
		}
	}
	if user.Restricted() {
		if req, r.Payload, err = throughShell(req, r.Payload, user); err != nil {
			return err
		}
	}

	if req.agentListener { // the session only forwards an SSH agent
		return k.serveAgent(ctx, s, r, user)
	}
	link, _ := s.(session.Paced)
	if r.Recorder != nil {
		s = recordStream(s, r.Recorder, req)
	}

	// A terminal that must outlive its session runs in a separate process, the holder. errNotHeld
	// means that the holder has neither started nor found the terminal.
	if req.hold || req.resume != nil {
		if err := k.terminals.serveSession(ctx, s, link, r, req, user); !errors.Is(err, errNotHeld) {
			return err
		}
		if req.resume != nil {
			return s.Send(ctx, frame{kind: frameGone}.encode())
		}
		// The holder is unavailable, so fall back to a terminal that ends with its session.
		if err := s.Send(ctx, attachedFrame(nil)); err != nil {
			return err
		}
	}

	as := runAs{Account: user, device: k.device(), files: login.Files(), helper: k.helper}
	var p *process
	run := func() (err error) {
		p, err = startProcess(ctx, req, as, r)
		return err
	}
	if k.hostFiles {
		err = detach.Files(run) // outside the service's restricted view of the file system
	} else {
		err = run()
	}

	var failed *startError
	if errors.As(err, &failed) {
		failed.reason += as.shellLineHint(req.argv)
		return sendStartError(ctx, s, req.terminal, failed)
	}
	if err != nil {
		return err
	}

	leaveService(p, r) // so that its programs survive a restart of the node's service
	bridge := newProcessBridge(s, p)
	if link != nil {
		s = &throttle{Stream: s, link: link, grant: bridge.sendWindows[Stdout].setCredit}
		bridge.stream = s
	}
	overTCP := r.Accept != nil
	if overTCP && !req.terminal { // every client that can use TCP knows frameWide
		bridge.widenWindows(ctx)
	}
	return session.Work{Take: bridge.handleFrame, Run: bridge.run}.Serve(ctx, s)
}

// sendStartError reports a command that could not be started as a shell would: with a message and
// an exit code.
func sendStartError(ctx context.Context, s session.Stream, terminal bool, failed *startError) error {
	message := "warren: " + failed.Error()
	f := frame{kind: frameExit, code: int32(failed.code)}
	c := Stderr
	if terminal {
		c = Stdout
		message += "\r\n"
		f.stdout = uint64(len(message))
	} else {
		message += "\n"
		f.stderr = uint64(len(message))
	}

	if err := s.Send(ctx, dataFrame(nil, c, 0, []byte(message))); err != nil {
		return err
	}
	return s.Send(ctx, f.encode())
}

// frameSink receives the frames for the technician. It is a session.Stream or a heldTerminal.
type frameSink interface {
	Send(ctx context.Context, message []byte) error
}

// processBridge connects a running process to a stream of frames, with flow control.
type processBridge struct {
	stream      frameSink
	process     *process
	sendWindows map[Channel]*sendWindow
	input       *inbox
	exited      chan struct{}
	// abandoned is set if reading stopped while idle background processes still had the output
	// open.
	abandoned atomic.Bool
}

func newProcessBridge(to frameSink, p *process) *processBridge {
	return &processBridge{
		stream: to, process: p, exited: make(chan struct{}), input: newInbox(p.stdin),
		sendWindows: map[Channel]*sendWindow{Stdout: newSendWindow(), Stderr: newSendWindow()},
	}
}

// widenWindows switches both sides to larger flow control windows, for bulk data.
func (b *processBridge) widenWindows(ctx context.Context) {
	b.input.received.widen()
	for _, s := range b.sendWindows {
		s.setWindow(wideWindow)
	}
	_ = b.stream.Send(ctx, frame{kind: frameWide}.encode()) // run notices a broken stream
}

// run moves bytes until the process has exited and its output is sent. If ctx ends first, it
// terminates the process.
func (b *processBridge) run(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	// Feed the input and pump the output in the background.
	var feeder sync.WaitGroup
	feeder.Go(func() { b.feedInput(ctx) })
	terminated := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(terminated)
		b.process.terminate(b.exited)
	})

	if b.process.warnings != "" {
		_ = b.printNotice(ctx, b.process.warnings) // the pumps notice a broken stream
	}

	var pumps errgroup.Group
	for c, file := range b.process.outputFiles() {
		pumps.Go(func() error {
			err := b.pumpOutput(ctx, c, file)
			if err != nil {
				cancel(err)
			}
			return err
		})
	}

	// Wait for the exit, and then for the rest of the output.
	exit, note := b.process.wait()
	close(b.exited)
	for _, file := range b.process.outputFiles() {
		_ = file.SetReadDeadline(time.Now().Add(minReadTimeout)) // wakes a pump that waits
	}
	err := pumps.Wait()
	if err == nil && b.abandoned.Load() {
		err = b.printNotice(ctx, abandonedNote)
	}
	if err == nil && note != "" {
		err = b.printNotice(ctx, note)
	}

	// Closing the stream waits only briefly, so the unread output must fit into its buffers.
	for _, s := range b.sendWindows {
		if err == nil {
			err = s.awaitDrained(ctx)
		}
	}

	// The exit code comes last, with the totals by which the client checks the output.
	if err == nil && ctx.Err() == nil {
		err = b.stream.Send(ctx, frame{
			kind: frameExit, code: int32(exit.Code), name: exit.Signal,
			stdout: b.sendWindows[Stdout].totalSent(), stderr: b.sendWindows[Stderr].totalSent(),
		}.encode())
	}
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}

	// Clean up, after waiting for a termination that has begun.
	if !stop() {
		<-terminated
	}
	cancel(nil)
	b.process.closeFiles()
	b.process.releaseResources()
	feeder.Wait()
	return err
}

// printNotice sends a message from warren itself, on stderr or on the terminal.
func (b *processBridge) printNotice(ctx context.Context, text string) error {
	c := Stderr
	if b.process.terminal != nil {
		c = Stdout
		text = strings.ReplaceAll(text, "\n", "\r\n")
	}

	offset, n, err := b.sendWindows[c].reserveBytes(ctx, nil, len(text))
	if err != nil {
		return err
	}
	return b.stream.Send(ctx, dataFrame(nil, c, offset, []byte(text[:n])))
}

// pumpOutput sends the process's output on one channel.
func (b *processBridge) pumpOutput(ctx context.Context, c Channel, file *os.File) error {
	buffer := make([]byte, readSize)
	message := make([]byte, 0, session.MaxMessage)
	var afterExit *outputDrain // nil while the process runs
	for {
		select {
		case <-b.exited:
			if afterExit == nil {
				afterExit = newOutputDrain(b.process, file)
			}
			if !afterExit.shouldContinue() {
				if afterExit.idle {
					b.abandoned.Store(true)
				}
				return nil
			}
		default:
		}

		buffer = buffer[:b.sendWindows[c].batchSize()]
		began := time.Now()
		n, err := file.Read(buffer)
		// A PTY returns 4 KiB at a time. Read on, because fewer and fuller messages are cheaper.
		for more := n; more > 0 && n >= bulkRead && n < len(buffer); n += more {
			more = readNow(file, buffer[n:])
		}
		b.process.adaptOutput(buffer[:n])
		if afterExit != nil {
			afterExit.recordRead(n, time.Since(began))
		}

		for rest := buffer[:n]; len(rest) > 0; {
			offset, n, err := b.sendWindows[c].reserveBytes(ctx, nil, min(len(rest), maxData))
			if err != nil {
				return err
			}
			message = dataFrame(message, c, offset, rest[:n])
			if err := b.stream.Send(ctx, message); err != nil {
				return err
			}
			rest = rest[n:]
		}

		if err != nil && n == 0 && !errors.Is(err, os.ErrDeadlineExceeded) {
			return nil // end of file, EIO of a hung-up PTY, closed by terminate
		}
	}
}

// handleFrame applies one frame from the technician.
func (b *processBridge) handleFrame(_ context.Context, message []byte) error {
	f, err := decodeFrame(message)
	if err != nil {
		return err
	}

	switch f.kind {
	case frameStdin:
		return b.input.add(f)
	case frameStdinEnd:
		return b.input.markEnded(f.offset)
	case frameStdoutEnd:
		if b.process.terminal == nil {
			_ = b.process.stdout.Close()
		}
	case frameResize:
		b.process.resize(f.columns, f.rows)
	case frameSignal:
		b.process.sendSignal(f.name)
	case frameAck:
		s, found := b.sendWindows[f.channel]
		if !found {
			return fmt.Errorf("acknowledges %s: %w", f.channel, errFrame)
		}
		return s.ack(f.offset)
	default:
		return fmt.Errorf("type %d from the technician: %w", f.kind, errFrame)
	}
	return nil
}

// feedInput writes input to the process. Input that the process no longer reads is discarded but
// still acknowledged, so that the client does not block.
func (b *processBridge) feedInput(ctx context.Context) {
	for {
		data, direct, ended := b.input.nextInput(ctx)
		if len(data) > 0 {
			b.process.writeInput(data)
			if offset, due := b.input.received.markConsumed(direct + len(data)); due {
				if b.stream.Send(ctx, frame{kind: frameAck, channel: Stdin, offset: offset}.encode()) != nil {
					return
				}
			}
			continue
		}

		// Without data, either ctx or the input has ended. Pass the end of input on, and continue
		// only if another session takes the terminal over and reopens the input.
		if !ended || !b.process.endInput(b.exited, b.input.reopened) {
			return
		}
	}
}
