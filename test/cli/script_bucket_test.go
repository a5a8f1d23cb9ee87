//go:build linux || darwin

package cli

import (
	"github.com/rogpeppe/go-internal/testscript"

	"warren/internal/testing/buckettest"
)

// startBucket runs an S3 server. $BUCKET is the URL of its empty bucket, and its access key is in
// the variables that restic reads.
func startBucket(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) == 0, "bucket")
	ts.Setenv("BUCKET", buckettest.Bucket(of(ts).t))
	ts.Setenv("AWS_ACCESS_KEY_ID", buckettest.ID)
	ts.Setenv("AWS_SECRET_ACCESS_KEY", buckettest.Secret)
}
