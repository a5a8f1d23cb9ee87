package main

import (
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
)

func TestImported(t *testing.T) {
	t.Parallel()
	src := fstest.MapFS{
		"api/clients.ts":      {Data: []byte(`import { SilenceService } from "../gen/document_pb";`)},
		"pages/jobs/Jobs.tsx": {Data: []byte(`import type { Job } from "../../gen/job_pb";`)},
		"styles/base.css":     {Data: []byte(`/* from "../gen/nowhere_pb" */`)},
	}
	schemas, err := imported(src)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, s := range schemas {
		got = append(got, s.Path())
	}
	if diff := cmp.Diff([]string{"warren/fleet/v1/document.proto", "warren/job/v1/job.proto"}, got); diff != "" {
		t.Error(diff)
	}

	src["pages/new/queries.ts"] = &fstest.MapFile{Data: []byte(`import { X } from "../../gen/nowhere_pb";`)}
	if _, err := imported(src); err == nil || !strings.Contains(err.Error(), "pages/new/queries.ts: there is no schema nowhere.proto") {
		t.Errorf("an unknown schema gave %v", err)
	}
}
