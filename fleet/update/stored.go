package update

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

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

// IsProgram reports whether a file is named like one of the programs that small packages leave out.
func IsProgram(name string) bool {
	return strings.HasPrefix(filepath.Base(name), SmallName) && filepath.Ext(name) == ".zst"
}

// InspectProgram returns the Sum and Size of such a program. Nothing signs them, since the machines
// that fetch it know its hash.
func InspectProgram(name string) (p Package, err error) {
	f, err := os.Open(name)
	if err != nil {
		return p, err
	}
	defer f.Close()
	content, err := decompress(f)
	if err == nil {
		_, err = io.Copy(io.Discard, content)
	}
	if err != nil {
		return p, fmt.Errorf("it is damaged or cut short: %w", err)
	}
	p.Size = sizeOf(name)
	p.Sum, err = sumOf(name)
	return p, err
}
