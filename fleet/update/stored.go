package update

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"warren/api/warren/job/v1/jobv1connect"
)

// Download completes the file to with another program than warren, and checks its hash.
func Download(ctx context.Context, from jobv1connect.PackageServiceClient, sum string, size int64, to string) error {
	return download(ctx, from, Package{Sum: sum, Size: size}, to)
}

// InspectStored is Inspect for a package that controllers have.
func InspectStored(ctx context.Context, from jobv1connect.PackageServiceClient, sum string, size int64) (Package, error) {
	if !validSum(sum) || size <= 0 || size > maxPackage {
		return Package{}, fmt.Errorf("%w of at most %d MiB", ErrNoPackage, maxPackage>>20)
	}
	folder, err := os.MkdirTemp("", "warren-package-")
	if err != nil {
		return Package{}, err
	}
	defer func() { _ = os.RemoveAll(folder) }() // the system clears what is left
	file := filepath.Join(folder, sum)
	if err := download(ctx, from, Package{Sum: sum, Size: size}, file); err != nil {
		return Package{}, err
	}
	return Inspect(file)
}
