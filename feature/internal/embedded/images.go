package embedded

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/fleet/update"
	"warren/internal/retry"
	"warren/internal/small"
	"warren/internal/wake"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/plan"
	"warren/node/problem"
	"warren/node/view"
)

// Images are the embedded programs of one node.
type Images struct{ Telemetry, Poller *Image }

func (all Images) list() []*Image { return []*Image{all.Telemetry, all.Poller} }

// Feature returns the feature by which the small build of warren, which lacks the programs, fetches
// them from the controllers' package store. A controller fetches both programs without waiting
// until it needs them. A gateway does so for the poller program, which it may need when no
// controller can be reached.
func (all Images) Feature(packages jobv1connect.PackageServiceClient) host.Feature {
	if !small.Build() {
		return host.Feature{}
	}

	var parts []host.Part
	open := func(h host.Host) {
		m := &h.Machine
		for _, i := range all.list() {
			i.enableFetching(small.Folder(string(m.Files.Dir())), packages, m.Name)
		}

		isController := h.Controller != nil
		parts = []host.Part{
			all.Telemetry.fetcherPart(func() bool { return isController }),
			all.Poller.fetcherPart(func() bool {
				self, _ := m.Trust().Device(m.ID)
				return isController || self.IsGateway()
			}),
		}
	}
	return host.Feature{Open: open, Parts: func() ([]host.Part, error) { return parts, nil }}
}

// enableFetching tells the image where to fetch the program, and in which folder to keep it.
func (i *Image) enableFetching(dir string, packageStore jobv1connect.PackageServiceClient, machineName func() string) {
	i.path = filepath.Join(dir, i.name+".zst")
	i.packageStore = packageStore
	i.machineName = machineName
	_, _ = i.openChecked() // sets isIntact if an earlier run has fetched it
}

// fetcherPart returns the part of the node that fetches the program whenever isNeeded is true. The
// part also reports a problem if the program is missing while it is needed or in use.
func (i *Image) fetcherPart(isNeeded func() bool) host.Part {
	var planChanged wake.Signal
	return host.Part{
		Name: i.name + " program",
		Run: func(ctx context.Context) error {
			backoff := retry.Backoff{First: time.Second, Max: 30 * time.Second}
			for ctx.Err() == nil {
				changed := planChanged.Watch()
				if isNeeded() && i.Fetch(ctx) != nil {
					backoff.Wait(ctx)
					continue
				}

				select {
				case <-ctx.Done():
				case <-changed:
				}
			}
			return nil
		},
		Apply: func(view.Now, plan.Plan) error {
			planChanged.Raise()
			return nil
		},
		Problems: func() []problem.Problem {
			if !isNeeded() && (i.InUse == nil || !i.InUse()) {
				return nil
			}
			missing := fault.Of(i.Missing())
			if missing == nil {
				return nil
			}

			return []problem.Problem{{
				Code: problem.ProgramMissing, Severity: problem.Warning, Target: i.name,
				Summary: missing.Message, Hint: missing.Hint, Args: []string{i.name, i.missingReason(), i.machineName()},
			}}
		},
	}
}

// WrapStore returns a package store that serves this controller's own programs to members, in
// addition to the packages in store.
func (all Images) WrapStore(store jobv1connect.PackageServiceHandler) jobv1connect.PackageServiceHandler {
	return imageStore{store, all}
}

// imageStore is a package store that also serves the embedded programs.
type imageStore struct {
	jobv1connect.PackageServiceHandler
	images Images
}

// Read implements PackageService.
func (s imageStore) Read(ctx context.Context, req *jobv1.ReadPackageRequest) (*jobv1.ReadPackageResponse, error) {
	for _, i := range s.images.list() {
		if i.sha256Hex() != req.GetSha256() || i.Missing() != nil {
			continue
		}
		// After an error, fall back to the store, which has its own copy or refuses the request.
		if chunk, err := i.readChunk(req.GetOffset()); err == nil {
			return &jobv1.ReadPackageResponse{Data: chunk}, nil
		}
	}
	return s.PackageServiceHandler.Read(ctx, req)
}

// readChunk reads up to update.PartSize bytes of the compressed file, starting at offset.
func (i *Image) readChunk(offset int64) ([]byte, error) {
	f, err := i.openUnchecked()
	if err != nil {
		return nil, err
	}
	defer f.Close()

	readerAt, ok := f.(io.ReaderAt)
	if !ok {
		return nil, errors.ErrUnsupported
	}

	chunk := make([]byte, update.PartSize)
	n, err := readerAt.ReadAt(chunk, offset)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return chunk[:n], err
}
