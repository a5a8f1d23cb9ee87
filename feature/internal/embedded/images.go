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

// Images are the programs of one node.
type Images struct{ Telemetry, Poller *Image }

func (all Images) list() []*Image { return []*Image{all.Telemetry, all.Poller} }

// Feature lets the small build fetch its programs from packages. A controller fetches both at once,
// and a gateway the poller program, which it may need when no controller is left.
func (all Images) Feature(packages jobv1connect.PackageServiceClient) host.Feature {
	if !small.Build() {
		return host.Feature{}
	}
	var parts []host.Part
	open := func(h host.Host) {
		m := &h.Machine
		for _, i := range all.list() {
			i.keepIn(small.Folder(string(m.Files.Dir())), packages, m.Name)
		}
		isController := h.Controller != nil
		parts = []host.Part{
			all.Telemetry.part(func() bool { return isController }),
			all.Poller.part(func() bool {
				self, _ := m.Trust().Device(m.ID)
				return isController || self.IsGateway()
			}),
		}
	}
	return host.Feature{Open: open, Parts: func() ([]host.Part, error) { return parts, nil }}
}

func (i *Image) keepIn(dir string, from jobv1connect.PackageServiceClient, machine func() string) {
	i.path = filepath.Join(dir, i.name+".zst")
	i.from = from
	i.machine = machine
	_, _ = i.open() // notes whether an earlier run has fetched it
}

// part fetches the program while the machine's role needs it, and reports that it is missing.
func (i *Image) part(needed func() bool) host.Part {
	var planned wake.Signal
	return host.Part{
		Name: i.name + " program",
		Run: func(ctx context.Context) error {
			backoff := retry.Backoff{First: time.Second, Max: 30 * time.Second}
			for ctx.Err() == nil {
				changed := planned.Watch()
				if needed() && i.Fetch(ctx) != nil {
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
			planned.Raise()
			return nil
		},
		Problems: func() []problem.Problem {
			if !needed() && (i.InUse == nil || !i.InUse()) {
				return nil
			}
			missing := fault.Of(i.Missing())
			if missing == nil {
				return nil
			}
			return []problem.Problem{{
				Code: problem.ProgramMissing, Severity: problem.Warning, Target: i.name,
				Summary: missing.Message, Hint: missing.Hint, Args: []string{i.name, i.why(), i.machine()},
			}}
		},
	}
}

// Serve adds this controller's own programs to what members can read from its store of packages.
func (all Images) Serve(store jobv1connect.PackageServiceHandler) jobv1connect.PackageServiceHandler {
	return imageStore{store, all}
}

type imageStore struct {
	jobv1connect.PackageServiceHandler
	images Images
}

// Read implements PackageService.
func (s imageStore) Read(ctx context.Context, req *jobv1.ReadPackageRequest) (*jobv1.ReadPackageResponse, error) {
	for _, i := range s.images.list() {
		if i.sum() != req.GetSha256() || i.Missing() != nil {
			continue
		}
		if part, err := i.readPart(req.GetOffset()); err == nil { // else the store has a copy, or a refusal
			return &jobv1.ReadPackageResponse{Data: part}, nil
		}
	}
	return s.PackageServiceHandler.Read(ctx, req)
}

func (i *Image) readPart(offset int64) ([]byte, error) {
	f, err := i.file()
	if err != nil {
		return nil, err
	}
	defer f.Close()
	at, ok := f.(io.ReaderAt)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	part := make([]byte, update.PartSize)
	n, err := at.ReadAt(part, offset)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return part[:n], err
}
