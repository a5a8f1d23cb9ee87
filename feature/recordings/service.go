package recordings

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	recordingv1 "warren/api/warren/recording/v1"
	"warren/api/warren/recording/v1/recordingv1connect"
	"warren/node/fault"
	"warren/session"
	"warren/session/recording"
)

const (
	// A page of events ends once it has pageBytes. Each event counts as its data and eventBytes.
	pageBytes  = 1 << 20
	eventBytes = 64
	// exportBytes is the size of the messages of an export.
	exportBytes = 64 << 10
)

// service answers the admin who works from this machine.
type service struct{ *Recordings }

func (s service) admit(ctx context.Context) error {
	_, err := s.host.Caller.WhoAdmin(ctx)
	return err
}

func (r *Recordings) verify(copies []copyOn) *verified {
	return verify(copies, r.host.Machine.Mesh, r.host.Machine.Key)
}

// named finds the one recording whose ID, or whose session's, begins with word.
func (s service) named(ctx context.Context, word string) (*verified, error) {
	prefix := strings.ToLower(word)
	var p page
	if word != "" {
		var err error
		if p, err = s.find(ctx, &recordingv1.FindRequest{Prefix: prefix}); err != nil {
			return nil, err
		}
	}
	switch {
	case len(p.recordings) > 1:
		return nil, fault.New(fault.Invalid, "%d recordings begin with %.40q", p.total, word).
			Try(`more of the ID, or the "recording" that warren sessions recordings --json gives`)
	case len(p.recordings) == 0 && len(p.silent) > 0:
		return nil, fault.New(fault.Unavailable, "the recording %.40q was not found, and %s did not answer", word, fault.FirstNames(p.silent)).Try("warren status")
	case len(p.recordings) == 1:
		v := s.verify(p.recordings[0])
		if v.isEmpty() {
			return nil, fault.New(fault.NotFound, "the session %.40q showed no picture, so it has no recording", word).Try("warren audit, which says why")
		}
		// A controller could answer with another recording.
		if strings.HasPrefix(v.id, prefix) || v.header == nil || strings.HasPrefix(v.header.GetSession(), prefix) {
			return v, nil
		}
	}
	return nil, fault.New(fault.NotFound, "there is no recording %.40q", word).Try("warren sessions recordings")
}

// Get implements RecordingService. A recording that cannot be played is no error: its state says why.
func (s service) Get(ctx context.Context, req *recordingv1.GetRecordingRequest) (*recordingv1.Recording, error) {
	if err := s.admit(ctx); err != nil {
		return nil, err
	}
	v, err := s.named(ctx, req.GetId())
	if err != nil {
		return nil, err
	}
	out := v.describe(s.host.Machine.Trust())
	if v.unplayable() != nil {
		return out, nil
	}
	r, err := openReader(ctx, v)
	if err != nil {
		return nil, err
	}
	r.correct(out)
	s.played.Store(r)
	return out, nil
}

// open returns a reader for the local caller of ctx.
func (s service) open(ctx context.Context, word string) (*reader, error) {
	if err := s.admit(ctx); err != nil {
		return nil, err
	}
	if r := s.played.Load(); r != nil && r.id == word {
		return r, nil
	}
	v, err := s.named(ctx, word)
	if err != nil {
		return nil, err
	}
	r, err := openReader(ctx, v)
	if err == nil {
		s.played.Store(r)
	}
	return r, err
}

// Read implements RecordingService.
func (s service) Read(ctx context.Context, req *recordingv1.ReadRecordingRequest) (*recordingv1.ReadRecordingResponse, error) {
	r, err := s.open(ctx, req.GetId())
	if err != nil {
		return nil, err
	}
	first := int(req.GetChunk())
	if _, seeks := req.GetFrom().(*recordingv1.ReadRecordingRequest_Millis); seeks {
		back := 2 // a terminal's seek point holds no screen, so the output before it has to fill that
		if r.header.GetKind() == session.DesktopRecording {
			back = 1
		}
		first = r.seek(req.GetMillis(), back)
	}
	out := &recordingv1.ReadRecordingResponse{}
	size := 0
	next, err := r.read(ctx, first, func(events []recording.Event) bool {
		for _, e := range events {
			out.Events = append(out.Events, &recordingv1.RecordedEvent{Millis: e.Millis, Kind: uint32(e.Kind), Data: e.Data})
			size += eventBytes + len(e.Data)
		}
		return size < pageBytes
	})
	if err != nil && next == first { // else the next page begins with the chunk that has failed
		return nil, err
	}
	if next < len(r.chunks) {
		out.Next = uint32(next) // at most maxChunks
	}
	return out, nil
}

// Export implements RecordingService.
func (s service) Export(ctx context.Context, req *recordingv1.GetRecordingRequest, stream recordingv1connect.RecordingServiceExportServerStream) error {
	r, err := s.open(ctx, req.GetId())
	if err != nil {
		return err
	}
	return s.export(ctx, r, sender(func(text []byte) error { return stream.Send(&recordingv1.ExportRecordingResponse{Text: text}) }))
}

// export writes a recording as a file that plays without warren.
func (s service) export(ctx context.Context, r *reader, to io.Writer) error {
	described := r.describe(s.host.Machine.Trust())
	out := bufio.NewWriterSize(to, exportBytes)
	if described.GetKind() == session.DesktopRecording {
		r.correct(described)
		return exportDesktop(ctx, out, r, described)
	}

	title := fmt.Sprintf("%s as %s on %s", described.GetTechnician(), described.GetOsUser(), described.GetDevice())
	cast := recording.NewCast(out, title, recording.Started(r.id))
	var unsent error
	_, err := r.read(ctx, 0, func(events []recording.Event) bool {
		for _, e := range events {
			if unsent = cast.Add(e); unsent != nil {
				return false
			}
		}
		return true
	})
	if err := cmp.Or(err, unsent); err != nil {
		return err
	}
	if err := cast.Close(); err != nil {
		return err
	}
	return out.Flush()
}

// sender sends what is written to it as one message.
type sender func([]byte) error

func (send sender) Write(part []byte) (int, error) { return len(part), send(part) }
