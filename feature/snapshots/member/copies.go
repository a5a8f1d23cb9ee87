package member

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"net/http"
	"regexp"
	"time"

	"warren/consensus/trust"
	"warren/feature/snapshots/backend"
	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/signed"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/fault"
)

// CopyTimeLayout is the layout of the timestamp that begins the file name of a copy. A copy is an
// encrypted backup of a controller.
const CopyTimeLayout = "2006-01-02T150405Z"

// CopyName returns the file name of a copy. Names sort by time.
func CopyName(made time.Time, controller string) string {
	return made.UTC().Format(CopyTimeLayout) + "-" + controller + ".age"
}

// CopyTime returns the timestamp in a copy's file name, or zero if that is not a valid time. The
// name must satisfy IsCopyName.
func CopyTime(name string) time.Time {
	made, _ := time.Parse(CopyTimeLayout, name[:len(CopyTimeLayout)])
	return made
}

// IsCopyName reports whether name has the form of a result of CopyName.
func IsCopyName(name string) bool {
	return regexp.MustCompile(`^\d{4}-\d\d-\d\dT\d{6}Z-[a-z0-9-]+\.age$`).MatchString(name)
}

// CheckCopyAccess allows any request about copies from a controller, and only GET requests from an
// admin's machine. It refuses everybody else. Copies are encrypted, so a controller may safely
// fetch one on behalf of an admin.
func CheckCopyAccess(r *http.Request, from identity.NodeID, log *trust.Log) error {
	isAdminDownload := r.Method == http.MethodGet && signed.IsAdminMachine(from, log)
	if !log.IsController(from) && !isAdminDownload {
		return fault.New(fault.Denied, "the backups of controllers are for controllers and admins")
	}
	return nil
}

// SendCopyRequest sends an HTTP request about copies, and returns at most limit bytes of the
// response's body. upload is the request's body, and may be nil.
func SendCopyRequest(ctx context.Context, client rpc.HTTPClient, method, url string, upload []byte, limit int64) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(upload))
	if err != nil {
		return nil, err
	}
	if upload != nil {
		req.Header.Set(SumHeader, backend.Sum(upload))
	}

	res, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()

	if res.StatusCode == http.StatusMethodNotAllowed { // the other machine does not have this route
		return nil, fault.New(fault.Conflict, "it runs a version of warren that is too old").Try("warren update")
	}
	if res.StatusCode != http.StatusOK {
		return nil, cmp.Or[error](restic.Refusal(res.Header), fault.New(fault.Unavailable, "the machine has answered %s", res.Status).Try("again"))
	}
	return io.ReadAll(io.LimitReader(res.Body, limit))
}
