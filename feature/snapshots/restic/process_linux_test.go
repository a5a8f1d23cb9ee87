package restic

import (
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
)

// Under the service, every request to a store ends a thread, also while its restic verifies.
func TestResticOutlivesOtherThreads(t *testing.T) {
	r := Repository{Program: filepath.Join(t.TempDir(), "fake-restic")}
	if err := os.WriteFile(r.Program, []byte("#!/bin/sh\nsleep 0.05\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	go func() {
		for t.Context().Err() == nil {
			var thread sync.WaitGroup
			thread.Go(runtime.LockOSThread) // a locked thread ends with its goroutine
			thread.Wait()
		}
	}()

	var runs sync.WaitGroup
	for range 100 {
		runs.Go(func() {
			if err := r.Check(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	runs.Wait()
}
