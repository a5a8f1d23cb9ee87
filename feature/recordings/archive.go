package recordings

import (
	"archive/zip"
	"bufio"
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"io"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	recordingv1 "warren/api/warren/recording/v1"
	"warren/api/warren/recording/v1/recordingv1connect"
	"warren/node/fault"
	"warren/session"
	"warren/session/recording"
)

// archive is a zip file of recordings that is being written.
type archive struct {
	service
	zip *zip.Writer
	req *recordingv1.ArchiveRecordingsRequest
	// summary is the last message of the stream.
	summary recordingv1.ArchiveRecordingsResponse
}

// Archive implements RecordingService.
func (s service) Archive(ctx context.Context, req *recordingv1.ArchiveRecordingsRequest, stream recordingv1connect.RecordingServiceArchiveServerStream) error {
	if err := s.admit(ctx); err != nil {
		return err
	}
	out := bufio.NewWriterSize(sender(func(part []byte) error {
		return stream.Send(&recordingv1.ArchiveRecordingsResponse{Zip: part})
	}), exportBytes)
	a := &archive{service: s, zip: zip.NewWriter(out), req: req}
	slices.Sort(req.GetSaved())

	ask := &recordingv1.FindRequest{Customers: []string{req.GetCustomer()}}
	for more := true; more; more = ask.GetBefore() != "" {
		p, err := s.find(ctx, ask)
		if err != nil {
			return err
		}
		for _, copies := range p.recordings {
			if err := a.add(ctx, s.verify(copies), len(p.silent) > 0); err != nil {
				return err
			}
		}
		ask.Before = p.next()
	}

	if len(a.summary.GetSaved()) == 0 {
		return nil
	}
	if err := a.zip.Close(); err != nil {
		return err
	}
	if err := out.Flush(); err != nil {
		return err
	}
	return stream.Send(&a.summary)
}

// add writes a recording and its description, unless the caller has saved them as they are now.
// mayBeElsewhere says that a controller has not answered.
func (a *archive) add(ctx context.Context, v *verified, mayBeElsewhere bool) error {
	described := v.describe(a.host.Machine.Trust())
	version := fnv.New64a()
	fmt.Fprintln(version, v.id, v.node, described.GetState(), described.GetBytes())
	if _, isSaved := slices.BinarySearch(a.req.GetSaved(), version.Sum64()); isSaved || v.isEmpty() {
		return nil
	}

	started := recording.Started(v.id).UTC()
	name := started.Format("2006-01-02-150405-") + v.id
	var err error
	if len(v.playable) > 0 || (described.GetState() == missing && mayBeElsewhere) {
		err = a.addPlayable(ctx, v, name, started)
	}
	switch {
	case err != nil && a.req.GetDiscardUnsaved() && ctx.Err() == nil:
		a.summary.Unsaved = append(a.summary.Unsaved, described.GetSession())
	case err != nil:
		failure := fault.Of(err)
		return fault.New(failure.Kind, "the recording of session %.8s cannot be saved: %s", described.GetSession(), failure.Message).
			Try("%s, or --discard-unsaved to erase it all the same", cmp.Or(failure.Hint, "again"))
	}

	file, err := a.create(name+".json", started)
	if err != nil {
		return err
	}
	a.summary.Saved = append(a.summary.Saved, version.Sum64())
	_, err = fmt.Fprintln(file, protojson.MarshalOptions{UseProtoNames: true, Multiline: true}.Format(described))
	return err
}

func (a *archive) addPlayable(ctx context.Context, v *verified, name string, started time.Time) error {
	r, err := openReader(ctx, v)
	if err != nil {
		return err
	}
	extension := ".cast"
	if r.header.GetKind() == session.DesktopRecording {
		extension = ".html"
	}

	file, err := a.create(name+extension, started)
	if err != nil {
		return err
	}
	return a.export(ctx, r, file)
}

func (a *archive) create(name string, modified time.Time) (io.Writer, error) {
	return a.zip.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: modified})
}
