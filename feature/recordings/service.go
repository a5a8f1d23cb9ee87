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
	// A page of events ends once it has pageBytes. Each event counts as the length of its data plus
	// eventOverhead.
	pageBytes     = 1 << 20
	eventOverhead = 64
	// exportMessageSize is the size of each message of an export's stream, in bytes.
	exportMessageSize = 64 << 10
)

// service implements RecordingService, for the admin who works from this machine.
type service struct{ *Recordings }

func (s service) requireAdmin(ctx context.Context) error {
	_, err := s.host.Caller.WhoAdmin(ctx)
	return err
}

func (r *Recordings) verifyReplicas(replicas []replica) *verifiedRecording {
	return newVerifiedRecording(replicas, r.host.Machine.Mesh, r.host.Machine.Key)
}

// findByPrefix returns the only recording whose ID, or whose session's ID, begins with the typed
// text.
func (s service) findByPrefix(ctx context.Context, typed string) (*verifiedRecording, error) {
	prefix := strings.ToLower(typed)
	var found findResult
	if typed != "" {
		var err error
		if found, err = s.findRecordings(ctx, &recordingv1.FindRequest{Prefix: prefix}); err != nil {
			return nil, err
		}
	}

	switch {
	case len(found.recordings) > 1:
		return nil, fault.New(fault.Invalid, "%d recordings begin with %.40q", found.total, typed).
			Try(`more of the ID, or the "recording" that warren sessions recordings --json gives`)
	case len(found.recordings) == 0 && len(found.silent) > 0:
		return nil, fault.New(fault.Unavailable, "the recording %.40q was not found, and %s did not answer", typed, fault.FirstNames(found.silent)).Try("warren status")
	case len(found.recordings) == 1:
		v := s.verifyReplicas(found.recordings[0])
		if v.isEmpty() {
			return nil, fault.New(fault.NotFound, "the session %.40q showed no picture, so it has no recording", typed).Try("warren audit, which says why").
				Says(fault.NoPictureShown)
		}
		// Check the prefix again, because a controller could answer with a different recording.
		if strings.HasPrefix(v.id, prefix) || v.header == nil || strings.HasPrefix(v.header.GetSession(), prefix) {
			return v, nil
		}
	}
	return nil, fault.New(fault.NotFound, "there is no recording %.40q", typed).Try("warren sessions recordings").Says(fault.Gone)
}

// Get implements RecordingService. It is not an error if the recording cannot be played. The
// returned state then says why.
func (s service) Get(ctx context.Context, req *recordingv1.GetRecordingRequest) (*recordingv1.Recording, error) {
	if err := s.requireAdmin(ctx); err != nil {
		return nil, err
	}
	v, err := s.findByPrefix(ctx, req.GetId())
	if err != nil {
		return nil, err
	}

	out := v.describe(s.host.Machine.Trust())
	if v.checkPlayable() != nil {
		return out, nil
	}

	r, err := openReader(ctx, v)
	if err != nil {
		return nil, err
	}
	r.correctDescription(out)
	s.lastOpened.Store(r)
	return out, nil
}

// openRecording checks that the caller is an admin, and returns a reader for the recording that
// idPrefix names.
func (s service) openRecording(ctx context.Context, idPrefix string) (*reader, error) {
	if err := s.requireAdmin(ctx); err != nil {
		return nil, err
	}
	if r := s.lastOpened.Load(); r != nil && r.id == idPrefix {
		return r, nil
	}

	v, err := s.findByPrefix(ctx, idPrefix)
	if err != nil {
		return nil, err
	}
	r, err := openReader(ctx, v)
	if err == nil {
		s.lastOpened.Store(r)
	}
	return r, err
}

// Read implements RecordingService. It returns one page of a recording's events.
func (s service) Read(ctx context.Context, req *recordingv1.ReadRecordingRequest) (*recordingv1.ReadRecordingResponse, error) {
	r, err := s.openRecording(ctx, req.GetId())
	if err != nil {
		return nil, err
	}

	first := int(req.GetChunk())
	if _, seeks := req.GetFrom().(*recordingv1.ReadRecordingRequest_Millis); seeks {
		// A terminal's seek point does not hold the screen's content. So start one seek point
		// earlier, to let that output fill the screen.
		seekPointsBack := 2
		if r.header.GetKind() == session.DesktopRecording {
			seekPointsBack = 1
		}
		first = r.findSeekPoint(req.GetMillis(), seekPointsBack)
	}

	out := &recordingv1.ReadRecordingResponse{}
	size := 0
	next, err := r.readChunks(ctx, first, func(events []recording.Event) bool {
		for _, e := range events {
			out.Events = append(out.Events, &recordingv1.RecordedEvent{Millis: e.Millis, Kind: uint32(e.Kind), Data: e.Data})
			size += eventOverhead + len(e.Data)
		}
		return size < pageBytes
	})

	// Report an error only if no chunk was read. Otherwise the next page begins with the chunk that
	// has failed.
	if err != nil && next == first {
		return nil, err
	}
	if next < len(r.chunks) {
		out.Next = uint32(next) // at most maxChunks
	}
	return out, nil
}

// Export implements RecordingService.
func (s service) Export(ctx context.Context, req *recordingv1.GetRecordingRequest, stream recordingv1connect.RecordingServiceExportServerStream) error {
	r, err := s.openRecording(ctx, req.GetId())
	if err != nil {
		return err
	}
	return s.writeExport(ctx, r, messageWriter(func(text []byte) error { return stream.Send(&recordingv1.ExportRecordingResponse{Text: text}) }))
}

// writeExport writes a recording as a file that plays without warren: an HTML page for a desktop,
// and an asciicast otherwise.
func (s service) writeExport(ctx context.Context, r *reader, w io.Writer) error {
	description := r.describe(s.host.Machine.Trust())
	out := bufio.NewWriterSize(w, exportMessageSize)
	if description.GetKind() == session.DesktopRecording {
		r.correctDescription(description)
		return exportDesktop(ctx, out, r, description)
	}

	title := fmt.Sprintf("%s as %s on %s", description.GetTechnician(), description.GetOsUser(), description.GetDevice())
	cast := recording.NewCast(out, title, recording.Started(r.id))
	var writeErr error
	_, err := r.readChunks(ctx, 0, func(events []recording.Event) bool {
		for _, e := range events {
			if writeErr = cast.Add(e); writeErr != nil {
				return false
			}
		}
		return true
	})
	if err := cmp.Or(err, writeErr); err != nil {
		return err
	}

	if err := cast.Close(); err != nil {
		return err
	}
	return out.Flush()
}

// messageWriter is an io.Writer that sends the bytes of each Write as one message.
type messageWriter func([]byte) error

func (send messageWriter) Write(part []byte) (int, error) { return len(part), send(part) }
