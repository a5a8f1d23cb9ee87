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
)

// readSize is what is read from a PTY or pipe at a time: two full messages.
const readSize = 2 * maxData

// bulk is the size of a read from which more output is likely to be waiting.
const bulk = 512

// Serve implements session.Kind.
func (k *Kind) Serve(ctx context.Context, s session.Stream, r session.Request) error {
	asked, err := decodeRequest(r.Payload)
	if err != nil {
		return err
	}
	user, err := account.Find(r)
	if err != nil {
		return err
	}
	if asked.agentListener {
		return k.serveAgent(ctx, s, r, user)
	}
	if r.Recorder != nil {
		s = recordStream(s, r.Recorder, asked)
	}
	if asked.hold || asked.resume != nil {
		if err := k.terminals.serve(ctx, s, r, asked, user); !errors.Is(err, errNotHeld) {
			return err
		}
		if asked.resume != nil {
			return s.Send(ctx, frame{kind: frameGone}.encode())
		}
		// Better a terminal that ends with its session than none.
		if err := s.Send(ctx, attachedFrame(nil)); err != nil {
			return err
		}
	}
	as := runAs{Account: user, device: k.device(), files: login.Files(), helper: k.helper}
	var p *process
	run := func() (err error) {
		p, err = start(ctx, asked, as, r)
		return err
	}
	if k.hostFiles {
		err = detach.Files(run)
	} else {
		err = run()
	}
	var failed *startError
	if errors.As(err, &failed) {
		failed.why += as.asLine(asked.argv)
		return report(ctx, s, asked.terminal, failed)
	}
	if err != nil {
		return err
	}
	leaveService(p, r)
	v := newServing(s, p)
	if r.Accept != nil && !asked.terminal { // whoever can use TCP knows the frame
		v.widen(ctx)
	}
	return session.Work{Take: v.take, Run: v.run}.Serve(ctx, s)
}

// report tells of a command that could not be started as a shell would.
func report(ctx context.Context, s session.Stream, terminal bool, failed *startError) error {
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

// outlet takes the frames for the technician: a session.Stream, or a held terminal.
type outlet interface {
	Send(ctx context.Context, message []byte) error
}

// serving is one running process and its stream.
type serving struct {
	stream  outlet
	process *process
	sent    map[Channel]*sender
	input   *inbox
	exited  chan struct{}
	// abandoned tells that output was given up which may not have been all.
	abandoned atomic.Bool
}

func newServing(to outlet, p *process) *serving {
	return &serving{
		stream: to, process: p, exited: make(chan struct{}), input: newInbox(p.stdin),
		sent: map[Channel]*sender{Stdout: newSender(), Stderr: newSender()},
	}
}

func (v *serving) widen(ctx context.Context) {
	v.input.received.widen()
	for _, s := range v.sent {
		s.setWindow(wideWindow)
	}
	_ = v.stream.Send(ctx, frame{kind: frameWide}.encode()) // run notices a broken stream
}

// run moves bytes until the process has ended and its output is sent, or until
// ctx ends; then the process is made to end.
func (v *serving) run(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var fed sync.WaitGroup
	fed.Go(func() { v.feed(ctx) })
	terminated := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(terminated)
		v.process.terminate(v.exited)
	})

	if v.process.warnings != "" {
		_ = v.say(ctx, v.process.warnings) // the pumps notice a broken stream
	}
	var pumps errgroup.Group
	for c, file := range v.process.outputs() {
		pumps.Go(func() error {
			err := v.pump(ctx, c, file)
			if err != nil {
				cancel(err)
			}
			return err
		})
	}
	exit, note := v.process.wait()
	close(v.exited)
	for _, file := range v.process.outputs() {
		_ = file.SetReadDeadline(time.Now().Add(quiet)) // wakes a pump that waits
	}
	err := pumps.Wait()
	if err == nil && v.abandoned.Load() {
		err = v.say(ctx, abandonedNote)
	}
	if err == nil && note != "" {
		err = v.say(ctx, note)
	}
	// Closing the stream waits only briefly: what is unread must fit into its buffers.
	for _, s := range v.sent {
		if err == nil {
			err = s.drain(ctx)
		}
	}
	if err == nil && ctx.Err() == nil {
		err = v.stream.Send(ctx, frame{
			kind: frameExit, code: int32(exit.Code), name: exit.Signal,
			stdout: v.sent[Stdout].total(), stderr: v.sent[Stderr].total(),
		}.encode())
	}
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if !stop() {
		<-terminated
	}
	cancel(nil)
	v.process.close()
	v.process.release()
	fed.Wait()
	return err
}

// say prints a line of the node's own on stderr, or on the terminal.
func (v *serving) say(ctx context.Context, text string) error {
	c := Stderr
	if v.process.terminal != nil {
		c = Stdout
		text = strings.ReplaceAll(text, "\n", "\r\n")
	}
	offset, n, err := v.sent[c].reserve(ctx, nil, len(text))
	if err != nil {
		return err
	}
	return v.stream.Send(ctx, dataFrame(nil, c, offset, []byte(text[:n])))
}

// pump sends what the process prints to one channel.
func (v *serving) pump(ctx context.Context, c Channel, file *os.File) error {
	buffer := make([]byte, readSize)
	message := make([]byte, 0, session.MaxMessage)
	var after *aftermath // nil while the process runs
	for {
		select {
		case <-v.exited:
			if after == nil {
				after = newAftermath(v.process, file)
			}
			if !after.goesOn() {
				if after.idle {
					v.abandoned.Store(true)
				}
				return nil
			}
		default:
		}
		began := time.Now()
		n, err := file.Read(buffer)
		// A PTY gives 4 KiB at a time. Fewer, fuller messages are cheaper all the way.
		for more := n; more > 0 && n >= bulk && n < len(buffer); n += more {
			more = readNow(file, buffer[n:])
		}
		v.process.adapt(buffer[:n])
		if after != nil {
			after.read(n, time.Since(began))
		}
		for rest := buffer[:n]; len(rest) > 0; {
			offset, n, err := v.sent[c].reserve(ctx, nil, min(len(rest), maxData))
			if err != nil {
				return err
			}
			message = dataFrame(message, c, offset, rest[:n])
			if err := v.stream.Send(ctx, message); err != nil {
				return err
			}
			rest = rest[n:]
		}
		if err != nil && n == 0 && !errors.Is(err, os.ErrDeadlineExceeded) {
			return nil // end of file, EIO of a hung-up PTY, closed by terminate
		}
	}
}

// take does what a frame of the technician says.
func (v *serving) take(_ context.Context, message []byte) error {
	f, err := decode(message)
	if err != nil {
		return err
	}
	switch f.kind {
	case frameStdin:
		return v.input.add(f)
	case frameStdinEnd:
		return v.input.finish(f.offset)
	case frameStdoutEnd:
		if v.process.terminal == nil {
			_ = v.process.stdout.Close()
		}
	case frameResize:
		v.process.resize(f.columns, f.rows)
	case frameSignal:
		v.process.signal(f.name)
	case frameAck:
		s, found := v.sent[f.channel]
		if !found {
			return fmt.Errorf("acknowledges %s: %w", f.channel, errFrame)
		}
		return s.ack(f.offset)
	default:
		return fmt.Errorf("type %d from the technician: %w", f.kind, errFrame)
	}
	return nil
}

// feed writes input to the process. What a process no longer reads is thrown
// away, but acknowledged, so that nobody waits for it.
func (v *serving) feed(ctx context.Context) {
	for {
		data, direct, ended := v.input.next(ctx)
		if len(data) > 0 {
			v.process.write(data)
			if offset, due := v.input.received.consume(direct + len(data)); due {
				if v.stream.Send(ctx, frame{kind: frameAck, channel: Stdin, offset: offset}.encode()) != nil {
					return
				}
			}
			continue
		}
		if !ended || !v.process.endInput(v.exited, v.input.reopened) {
			return
		}
	}
}
