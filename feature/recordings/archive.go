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

// archiveWriter writes recordings into a zip file.
type archiveWriter struct {
	service
	zip *zip.Writer
	req *recordingv1.ArchiveRecordingsRequest
	// summary is the last message of the stream.
	summary recordingv1.ArchiveRecordingsResponse
}

// Archive implements RecordingService. It streams a customer's recordings as a zip file, and sends
// nothing if there are none to save.
func (s service) Archive(ctx context.Context, req *recordingv1.ArchiveRecordingsRequest, stream recordingv1connect.RecordingServiceArchiveServerStream) error {
	if err := s.requireAdmin(ctx); err != nil {
		return err
	}
	out := bufio.NewWriterSize(messageWriter(func(part []byte) error {
		return stream.Send(&recordingv1.ArchiveRecordingsResponse{Zip: part})
	}), exportMessageSize)
	a := &archiveWriter{service: s, zip: zip.NewWriter(out), req: req}
	// Saved holds the fingerprints of the recordings that the caller already has. addRecording
	// needs them sorted for its search.
	slices.Sort(req.GetSaved())

	findReq := &recordingv1.FindRequest{Customers: []string{req.GetCustomer()}}
	for more := true; more; more = findReq.GetBefore() != "" {
		page, err := s.findRecordings(ctx, findReq)
		if err != nil {
			return err
		}
		for _, replicas := range page.recordings {
			if err := a.addRecording(ctx, s.verifyReplicas(replicas), len(page.silent) > 0); err != nil {
				return err
			}
		}
		findReq.Before = page.nextCursor()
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

// addRecording writes a recording and its description to the zip file. It skips a recording that
// the caller has already saved in its present form. hasSilentControllers is true if a controller
// has not answered, and so might have a recording that the others lack.
func (a *archiveWriter) addRecording(ctx context.Context, verified *verifiedRecording, hasSilentControllers bool) error {
	description := verified.describe(a.host.Machine.Trust())
	// The fingerprint changes when the recording grows or its state changes, so that it is then
	// saved again.
	fingerprint := fnv.New64a()
	fmt.Fprintln(fingerprint, verified.id, verified.node, description.GetState(), description.GetBytes())
	if _, isSaved := slices.BinarySearch(a.req.GetSaved(), fingerprint.Sum64()); isSaved || verified.isEmpty() {
		return nil
	}

	started := recording.Started(verified.id).UTC()
	name := started.Format("2006-01-02-150405-") + verified.id
	// A recording that no controller has gets only its description. But if a silent controller
	// might have it, addPlayable is called all the same, so that its error reports the recording as
	// unsaved.
	var err error
	if len(verified.playable) > 0 || (description.GetState() == stateMissing && hasSilentControllers) {
		err = a.addPlayable(ctx, verified, name, started)
	}
	switch {
	case err != nil && a.req.GetDiscardUnsaved() && ctx.Err() == nil:
		a.summary.Unsaved = append(a.summary.Unsaved, description.GetSession())
	case err != nil:
		failure := fault.Of(err)
		return fault.New(failure.Kind, "the recording of session %.8s cannot be saved: %s", description.GetSession(), failure.Message).
			Try("%s, or --discard-unsaved to erase it all the same", cmp.Or(failure.Hint, "again")).Says(fault.RecordingNotSaved, failure.Message)
	}

	file, err := a.createFile(name+".json", started)
	if err != nil {
		return err
	}
	a.summary.Saved = append(a.summary.Saved, fingerprint.Sum64())
	_, err = fmt.Fprintln(file, protojson.MarshalOptions{UseProtoNames: true, Multiline: true}.Format(description))
	return err
}

// addPlayable decrypts a recording, and adds it to the zip file in its export format.
func (a *archiveWriter) addPlayable(ctx context.Context, v *verifiedRecording, name string, started time.Time) error {
	r, err := openReader(ctx, v)
	if err != nil {
		return err
	}
	extension := ".cast"
	if r.header.GetKind() == session.DesktopRecording {
		extension = ".html"
	}

	file, err := a.createFile(name+extension, started)
	if err != nil {
		return err
	}
	return a.writeExport(ctx, r, file)
}

func (a *archiveWriter) createFile(name string, modified time.Time) (io.Writer, error) {
	return a.zip.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: modified})
}
