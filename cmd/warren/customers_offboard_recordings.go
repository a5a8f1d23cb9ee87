package main

import (
	"archive/zip"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	recordingv1 "warren/api/warren/recording/v1"
	"warren/internal/rpc"
	"warren/node/client"
	"warren/node/fault"
)

// recordingsSaver keeps a customer's recordings for the admins, before the offboarding erases them.
type recordingsSaver struct {
	req recordingv1.ArchiveRecordingsRequest
	// out is the folder that the admin has named, and folder is the one that was made for the recordings.
	out, folder string
}

// makeFolder makes the folder for the recordings in out. If out holds an export or is about to, it may go to the
// customer, so the folder is then moved beside it. A move cannot leave out's file system, which may be an encrypted one.
func (s *recordingsSaver) makeFolder(outAwaitsExport bool) (err error) {
	code := s.req.GetCustomer()
	if s.folder, err = makeNewFolder(s.out, code+"-recordings-"+time.Now().Format("2006-01-02-150405")); err != nil {
		return errRecordingsUnwritten(err)
	}
	if _, err := os.Stat(filepath.Join(s.out, "customer.json")); err != nil && !outAwaitsExport {
		return nil
	}

	out := filepath.Dir(s.folder)
	beside := filepath.Join(filepath.Dir(out), filepath.Base(s.folder))
	if err := os.Rename(s.folder, beside); err != nil {
		return fault.New(fault.Invalid, "the recordings are not for the customer, and need a folder beside %s on the same file system: %w", out, err).
			Try("--out %s", filepath.Join(out, code))
	}
	s.folder = beside
	return nil
}

func (s *recordingsSaver) removeEmptyFolder() {
	if os.Remove(s.folder) == nil {
		s.folder = ""
	}
}

// saveRecordings saves those that are new or have grown since its last call.
func (a *app) saveRecordings(ctx context.Context, c *client.Local, s *recordingsSaver) error {
	stream, err := rpc.Open(c.Recordings.Archive(ctx, &s.req))
	if err != nil {
		return err
	}
	defer stream.Close()
	if !stream.Receive() {
		return stream.Err()
	}

	if s.folder == "" {
		if err := s.makeFolder(false); err != nil {
			return err
		}
	}
	isFirst := len(s.req.GetSaved()) == 0
	if isFirst {
		a.say("Saving the recordings...")
	}
	summary, err := receiveArchive(stream, s.folder)
	if err != nil {
		return err
	}

	s.req.Saved = append(s.req.Saved, summary.GetSaved()...)
	if isFirst {
		a.say("Saved %s in %s", count(uint64(len(summary.GetSaved())-len(summary.GetUnsaved())), "recording"), printable(s.folder))
		a.say("They are for the admins and not for the customer: they are not encrypted, and may show secrets.")
	}
	if unsaved := summary.GetUnsaved(); len(unsaved) > 0 {
		a.say("warning: the recordings of these sessions could not be saved in full: %s", printable(fault.FirstNames(mapped(unsaved, short))))
	}
	return nil
}

// receiveArchive unpacks a stream whose first message has been received, and returns its last message.
func receiveArchive(stream *rpc.Stream[recordingv1.ArchiveRecordingsResponse], folder string) (last *recordingv1.ArchiveRecordingsResponse, _ error) {
	file, err := os.CreateTemp(folder, ".archive-")
	if err != nil {
		return nil, errRecordingsUnwritten(err)
	}
	defer func() {
		_ = file.Close()
		_ = os.Remove(file.Name())
	}()

	var size int64
	for more := true; more; more = stream.Receive() {
		last = stream.Msg()
		if _, err := file.Write(last.GetZip()); err != nil {
			return nil, errRecordingsUnwritten(err)
		}
		size += int64(len(last.GetZip()))
	}
	if err := stream.Err(); err != nil {
		return nil, err
	}

	archive, err := zip.NewReader(file, size)
	if err != nil {
		return nil, fmt.Errorf("read the archive of recordings: %w", err)
	}
	if err := unpack(archive, folder); err != nil {
		return nil, errRecordingsUnwritten(err)
	}
	return last, nil
}

func errRecordingsUnwritten(err error) error {
	return fault.New(fault.Invalid, "the recordings cannot be written, so they were not erased: %w", err).Try("--out with another folder")
}
