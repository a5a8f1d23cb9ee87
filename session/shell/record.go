package shell

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"sync"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/shellword"
	"warren/session"
	"warren/session/vt"
)

const (
	// maxRecorded is how much is recorded of a command without a terminal, in bytes. More is
	// usually a file that is being copied.
	maxRecorded = 1 << 20
	cutNotice   = "\r\n[warren: the output after the first MiB was not recorded]\r\n"
	// seekEvery is how many bytes of output lie between two seek points, the places at which a
	// player can begin.
	seekEvery = 256 << 10
	// seekEveryPainted replaces seekEvery while a program such as top paints the screen, because a
	// seek loses everything painted before its seek point. A browser replays twice this much within
	// a second.
	seekEveryPainted = 1 << 20
)

// Subject implements session.Recordable. It returns the kind of recording that a request leads to.
func (k *Kind) Subject(r session.Request) session.Subject {
	req, err := decodeRequest(r.Payload)
	switch {
	case err != nil || req.agentListener: // an invalid request or an SSH agent's session runs nothing
		return session.Subject{}
	case req.resume != nil:
		return k.resumedSubject(r, req)
	case req.terminal:
		return session.Subject{Kind: session.TerminalRecording}
	}
	return session.Subject{Kind: session.CommandRecording}
}

// resumedSubject describes the recording of an existing terminal. It names the colleague whose work
// the recording shows, so that nobody mistakes it for the technician's own.
func (k *Kind) resumedSubject(r session.Request, req request) session.Subject {
	subject := session.Subject{Kind: session.TerminalRecording, Resumes: fmt.Sprintf("%.32s", req.resume.GetTerminal())}
	all, _ := k.terminals.List(context.Background()) // if this fails, the session has no terminal to show
	for _, t := range all {
		switch {
		case t.GetTerminal().GetId() != subject.Resumes:
			continue
		case req.watch:
			subject.Watches = t.GetOwner().GetName()
		case !bytes.Equal(t.GetOwner().GetKey(), r.TechnicianKey): // this session takes a colleague's terminal over
			subject.TakenFrom = t.GetOwner().GetName()
		default: // the technician's own terminal, which may have been handed to them earlier
			subject.TakenFrom = t.GetFormerOwner()
		}
	}
	return subject
}

// recordedStream records the output and the terminal sizes that pass through a stream, but never
// the input.
type recordedStream struct {
	session.Stream
	recorder session.Recorder
	terminal bool
	// watching is true for a watcher's session, which records the owner's terminal size.
	watching bool

	mu         sync.Mutex
	size       []byte             // the last size event, repeated at each seek point
	clipboard  vt.ClipboardFilter // keeps clipboard contents out of the recording
	modes      vt.Modes           // tracks whether a program paints the screen
	total      int                // bytes of output so far; only counted without a terminal
	sincePoint int                // bytes of output since the last seek point
}

func recordStream(s session.Stream, recorder session.Recorder, req request) *recordedStream {
	r := &recordedStream{Stream: s, recorder: recorder, terminal: req.terminal, watching: req.watch}
	if !req.watch {
		r.recordSize(req.columns, req.rows)
	}

	if command := cmp.Or(req.command, shellword.Quote(req.argv...)); command != "" {
		recorder.Add(session.EventCommand, []byte(command))
	}
	return r
}

// Send implements session.Stream.
func (r *recordedStream) Send(ctx context.Context, message []byte) error {
	f, _ := decodeFrame(message) // an invalid frame has kind 0
	if f.kind == frameStdout || f.kind == frameStderr {
		r.recordOutput(f.data)
	}
	if f.kind == frameState && r.watching {
		var state warrenv1.TerminalState
		if proto.Unmarshal(f.data, &state) == nil {
			r.recordSize(clampDimension(int(state.GetColumns())), clampDimension(int(state.GetRows())))
		}
	}

	return r.Stream.Send(ctx, message)
}

// Receive implements session.Stream.
func (r *recordedStream) Receive(ctx context.Context) ([]byte, error) {
	message, err := r.Stream.Receive(ctx)
	if err != nil {
		return nil, err
	}

	f, err := decodeFrame(message)
	if err == nil && f.kind == frameStdin && !r.terminal {
		r.recorder.OmitInput(len(f.data))
	}

	isResize := err == nil && f.kind == frameResize
	hasSize := f.columns > 0 && f.rows > 0
	setsOwnSize := r.terminal && !r.watching
	if isResize && hasSize && setsOwnSize {
		r.recordSize(f.columns, f.rows)
	}
	return message, nil
}

func (r *recordedStream) recordSize(columns, rows uint16) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.size = fmt.Appendf(nil, "%dx%d", columns, rows)
	r.recorder.Add(session.EventSize, r.size)
}

func (r *recordedStream) recordOutput(output []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.terminal {
		r.addOutputEvent(output)
		return
	}
	if r.total > maxRecorded {
		return
	}

	kept := output[:min(len(output), maxRecorded-r.total)]
	r.total += len(output)
	r.addOutputEvent(bytes.ReplaceAll(kept, []byte("\n"), []byte("\r\n"))) // as a terminal's driver would
	if r.total > maxRecorded {
		r.addOutputEvent([]byte(cutNotice))
		r.recorder.Cut() // marks the recording as truncated
	}
}

func (r *recordedStream) addOutputEvent(output []byte) {
	if r.sincePoint >= seekEveryPainted || (r.sincePoint >= seekEvery && !r.modes.Painted()) {
		r.sincePoint = 0
		r.recorder.SeekPoint()
		r.recorder.Add(session.EventSize, r.size)
	}

	r.sincePoint += len(output)
	r.modes.Follow(output)
	r.recorder.Add(session.EventOutput, r.clipboard.Filter(output))
}
