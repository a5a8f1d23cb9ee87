package buckettest

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"warren/internal/testing/needtest"
	"warren/internal/testing/porttest"
	"warren/internal/testing/waittest"
)

// The server's only access key. The secret contains / and +, as AWS's secrets do.
const (
	ID     = "warren-test"
	Secret = "only/for+tests-0123456789"
)

// Bucket starts a server that ends with the test, and returns the URL of its empty bucket.
func Bucket(t testing.TB) string {
	t.Helper()
	minio := findMinIO()
	dir := t.TempDir()
	needtest.Programs(t, minio)
	address := porttest.Address(t)

	if err := os.MkdirAll(filepath.Join(dir, "data", "backups"), 0o700); err != nil {
		t.Fatal(err)
	}

	cmd := exec.CommandContext(t.Context(), minio, "server", "--quiet", "--address", address, filepath.Join(dir, "data"))
	// MinIO must not look for updates, or open a port for its console.
	cmd.Env = []string{"HOME=" + dir, "MINIO_ROOT_USER=" + ID, "MINIO_ROOT_PASSWORD=" + Secret, "MINIO_UPDATE=off", "MINIO_BROWSER=off"}
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the test's context has killed it

	waittest.Until(t, "MinIO is ready", func() bool {
		res, err := http.Get("http://" + address + "/minio/health/cluster")
		return err == nil && res.Body.Close() == nil && res.StatusCode == http.StatusOK
	})
	return "http://" + address + "/backups"
}

// findMinIO returns the path at which scripts/minio.sh has installed MinIO, or else its name on PATH.
func findMinIO() string {
	dir, _ := os.Getwd() // without it, only PATH is searched
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if path, err := exec.LookPath(filepath.Join(dir, ".bin", "minio", "bin", "minio")); err == nil {
			return path
		}
	}
	return "minio"
}
