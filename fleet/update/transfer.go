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
	// partTime bounds the transfer of one part, which makes 35 kbit/s the slowest link.
	partTime = 2 * time.Minute
	// outageTime is how long a download outlasts controllers that do not answer.
	outageTime = 10 * time.Minute
	// copies is how often a package is fetched before its hash counts as wrong.
	copies = 3
)

// The errors of a download wrap these.
var (
	ErrNotStored  = errors.New("no controller has the package any more")
	ErrAltered    = errors.New("the controllers' package does not have the SHA-256 that was signed")
	ErrNotFetched = errors.New("the package could not be fetched")
)

// Upload sends p, which is in file, to one controller. It goes on where an earlier
// upload has stopped, and tells progress how many bytes are there.
func Upload(ctx context.Context, to jobv1connect.PackageServiceClient, controller string, p Package, file io.ReaderAt, progress func(int64)) error {
	const attempts = 4
	req := &jobv1.WritePackageRequest{Controller: controller, Sha256: p.Sum, Size: p.Size}
	buffer := make([]byte, PartSize)
	for failures := 0; ; {
		call, stop := context.WithTimeout(ctx, partTime)
		r, err := to.Write(call, req)
		stop()
		if err != nil {
			// Among these errors is the controller's limit of calls per second.
			if failures++; failures == attempts || !passing(err) || !retry.Pause(ctx, time.Duration(failures)*250*time.Millisecond) {
				return err
			}
			continue
		}
		switch stored := r.GetStored(); {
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

// passing reports whether the same call may work a little later.
func passing(err error) bool {
	switch connect.CodeOf(err) { //nolint:exhaustive // all others are verdicts
	case connect.CodeUnavailable, connect.CodeDeadlineExceeded, connect.CodeCanceled, connect.CodeUnknown:
		return true
	}
	return false
}

// download completes the file to, of which a beginning may be there, and checks its hash.
func download(ctx context.Context, from jobv1connect.PackageServiceClient, p Package, to string) error {
	for skip := range uint32(copies) {
		if err := fetch(ctx, from, &jobv1.ReadPackageRequest{Sha256: p.Sum, Skip: skip}, p.Size, to); err != nil {
			return err
		}
		if sum, err := sumOf(to); err == nil && sum == p.Sum {
			return disk.SyncPath(to)
		}
		_ = os.Remove(to) // else the next attempt fails too
	}
	return fmt.Errorf("%w (%.12s): warren update uploads it again", ErrAltered, p.Sum)
}

func fetch(ctx context.Context, from jobv1connect.PackageServiceClient, req *jobv1.ReadPackageRequest, size int64, to string) error {
	backoff := retry.Backoff{First: time.Second, Max: 30 * time.Second}
	for progressed := time.Now(); ; {
		req.Offset = sizeOf(to)
		if req.GetOffset() >= size {
			return nil
		}
		call, stop := context.WithTimeout(ctx, partTime)
		r, err := from.Read(call, req)
		stop()
		switch {
		case err == nil && len(r.GetData()) == 0:
			return nil
		case err == nil:
			if err := appendTo(to, r.GetData()); err != nil {
				return err
			}
			progressed = time.Now()
			backoff.Reset()
		case connect.CodeOf(err) == connect.CodeNotFound:
			return fmt.Errorf("%w: warren update uploads it again", ErrNotStored)
		case !passing(err) || time.Since(progressed) > outageTime || !retry.Pause(ctx, backoff.Next()):
			return fmt.Errorf("%w (%w): run the job again, which goes on where this stopped", ErrNotFetched, err)
		}
	}
}
