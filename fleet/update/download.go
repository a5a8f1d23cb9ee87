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

// Download fetches a stored file other than warren itself, such as an extra program, and checks its
// hash. If file already has a beginning of the content, Download continues it.
func Download(ctx context.Context, from jobv1connect.PackageServiceClient, sum string, size int64, file string) error {
	return downloadPackage(ctx, from, Package{Sum: sum, Size: size}, file)
}

// InspectStored is like Inspect, but for a package that the controllers store. It downloads the
// package into a temporary folder.
func InspectStored(ctx context.Context, from jobv1connect.PackageServiceClient, sum string, size int64) (Package, error) {
	if !validSum(sum) || size <= 0 || size > maxPackageSize {
		return Package{}, fmt.Errorf("%w of at most %d MiB", ErrNoPackage, maxPackageSize>>20)
	}

	folder, err := os.MkdirTemp("", "warren-package-")
	if err != nil {
		return Package{}, err
	}
	defer func() { _ = os.RemoveAll(folder) }() // the system clears any remains

	file := filepath.Join(folder, sum)
	if err := downloadPackage(ctx, from, Package{Sum: sum, Size: size}, file); err != nil {
		return Package{}, err
	}
	return Inspect(file)
}

// IsProgram reports whether a file is named like one of the programs that small packages leave out.
func IsProgram(name string) bool {
	return strings.HasPrefix(filepath.Base(name), SmallName) && filepath.Ext(name) == ".zst"
}

// InspectProgram returns the Sum and Size of one of the programs that small packages leave out.
// These values need no signature, since the machines that fetch the program already know its hash.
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

	p.Size = fileSize(name)
	p.Sum, err = hashFile(name)
	return p, err
}
