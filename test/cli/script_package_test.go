//go:build linux || darwin

package cli

import (
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/rogpeppe/go-internal/testscript"

	jobv1 "warren/api/warren/job/v1"
	"warren/node/client"
	"warren/node/platform"
)

// fetchPackage asks the node in force for a file by its hash, as an update does, and
// wants the same bytes:
//
//	[!] fetch FILE
func fetchPackage(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, false, len(args) == 1, "fetch FILE")
	c := client.NewLocal(platform.Dir(ts.Getenv("WARREN_STATE")))
	defer c.Close()
	ctx, stop := context.WithTimeout(context.Background(), timeout)
	defer stop()
	want, got := ts.ReadFile(args[0]), ""
	req := &jobv1.ReadPackageRequest{Sha256: fmt.Sprintf("%x", sha256.Sum256([]byte(want)))}
	for {
		r, err := c.Packages.Read(ctx, req)
		got += string(r.GetData())
		if len(r.GetData()) == 0 {
			if (got == want) == neg {
				ts.Fatalf("got %d of %d bytes, equal: %t, and then: %v", len(got), len(want), got == want, err)
			}
			return
		}
		req.Offset = int64(len(got))
	}
}
