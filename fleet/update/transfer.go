package update

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"connectrpc.com/connect/v2"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/internal/disk"
	"warren/internal/retry"
)

const (
	// partTimeout limits the transfer of one part, so a link needs at least 35 kbit/s.
	partTimeout = 2 * time.Minute
	// maxOutage is how long a download keeps trying while no controller answers.
	maxOutage = 10 * time.Minute
	// maxDownloads is how many times a package with the wrong hash is fetched before the download
	// fails.
	maxDownloads = 3
)

// The errors of a download wrap these.
var (
	ErrNotStored  = errors.New("no controller has the package any more")
	ErrAltered    = errors.New("the controllers' package does not have the SHA-256 that was signed")
	ErrNotFetched = errors.New("the package could not be fetched")
)

// Upload sends the package p, whose content is in file, to one controller. It continues where an
// earlier upload has stopped, and calls progress with the number of bytes that the controller has.
func Upload(ctx context.Context, client jobv1connect.PackageServiceClient, controller string, p Package, file io.ReaderAt, progress func(int64)) error {
	const maxAttempts = 4
	// The first request has no data, and only asks how much the controller already has.
	req := &jobv1.WritePackageRequest{Controller: controller, Sha256: p.Sum, Size: p.Size}
	buffer := make([]byte, PartSize)

	for failures := 0; ; {
		callCtx, stop := context.WithTimeout(ctx, partTimeout)
		r, err := client.Write(callCtx, req)
		stop()
		if err != nil {
			// The transient errors include hitting the controller's limit of calls per second.
			if failures++; failures == maxAttempts || !isTransient(err) || !retry.Pause(ctx, time.Duration(failures)*250*time.Millisecond) {
				return err
			}
			continue
		}

		switch stored := r.GetStored(); {
		// The answer must lie within the package and, if data was sent, show progress.
		case stored < 0 || stored > p.Size || len(req.GetData()) > 0 && stored <= req.GetOffset():
			return errors.New("the controller did not keep what it was sent")
		case stored == p.Size:
			progress(stored)
			return nil
		default:
			progress(stored)
			failures = 0
			req.Offset = stored
			req.Data = buffer[:min(PartSize, p.Size-stored)]
		}

		if n, err := file.ReadAt(req.GetData(), req.GetOffset()); n < len(req.GetData()) {
			return fmt.Errorf("read the package: %w", err)
		}
	}
}

// isTransient reports whether the call that returned err may work a little later.
func isTransient(err error) bool {
	switch connect.CodeOf(err) { //nolint:exhaustive // all others are verdicts
	case connect.CodeUnavailable, connect.CodeDeadlineExceeded, connect.CodeCanceled, connect.CodeUnknown:
		return true
	}
	return false
}

// downloadPackage fetches p into file, continuing a partial file, and checks the hash. After a
// wrong hash it starts again, and skips one more controller.
func downloadPackage(ctx context.Context, from jobv1connect.PackageServiceClient, p Package, file string) error {
	for skip := range uint32(maxDownloads) {
		if err := fetchParts(ctx, from, &jobv1.ReadPackageRequest{Sha256: p.Sum, Skip: skip}, p.Size, file); err != nil {
			return err
		}
		if sum, err := hashFile(file); err == nil && sum == p.Sum {
			return disk.SyncPath(file)
		}
		_ = os.Remove(file) // or the next attempt would continue the bad file
	}
	return fmt.Errorf("%w (%.12s): warren update uploads it again", ErrAltered, p.Sum)
}

// fetchParts appends parts to file until the file has size bytes, or the controller has no more. It
// retries transient errors until it has made no progress for maxOutage.
func fetchParts(ctx context.Context, from jobv1connect.PackageServiceClient, req *jobv1.ReadPackageRequest, size int64, file string) error {
	backoff := retry.Backoff{First: time.Second, Max: 30 * time.Second}
	for lastProgress := time.Now(); ; {
		req.Offset = fileSize(file)
		if req.GetOffset() >= size {
			return nil
		}

		callCtx, stop := context.WithTimeout(ctx, partTimeout)
		r, err := from.Read(callCtx, req)
		stop()
		switch {
		case err == nil && len(r.GetData()) == 0:
			return nil
		case err == nil:
			if err := appendToFile(file, r.GetData()); err != nil {
				return err
			}
			lastProgress = time.Now()
			backoff.Reset()
		case connect.CodeOf(err) == connect.CodeNotFound:
			return fmt.Errorf("%w: warren update uploads it again", ErrNotStored)
		case !isTransient(err) || time.Since(lastProgress) > maxOutage || !retry.Pause(ctx, backoff.Next()):
			return fmt.Errorf("%w (%w): run the job again, which goes on where this stopped", ErrNotFetched, err)
		}
	}
}
