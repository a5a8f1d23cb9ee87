package main

import (
	"context"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	fleetv1 "warren/api/warren/fleet/v1"
	recordingv1 "warren/api/warren/recording/v1"
	"warren/internal/outline"
	"warren/node/client"
)

func storageSettings(a *app) settingsFile {
	return settingsFile{
		app: a, kind: client.Storage, verb: "storage", what: "storage settings",
		question:   "Samples and recordings older than their retention are deleted. Apply these settings?",
		afterReset: "Samples older than the default retention are then deleted.",
		note: func(ctx context.Context, c *client.Local) {
			list, _ := c.Recordings.List(ctx, &recordingv1.ListRecordingsRequest{}) // it is only a note
			a.sayRecordingsKept(list)
		},
		defaults: func(ctx context.Context, c *client.Local) (string, error) {
			r, err := c.Query.CheckStorage(ctx, &fleetv1.CheckStorageRequest{})
			return r.GetRedacted(), err
		},
		outline: outlineStorage,
	}
}

func outlineStorage(text, _ string) outline.Outline {
	var file map[string]any
	_ = yaml.Unmarshal([]byte(text), &file) // a controller has checked it
	fields := map[string]string{}
	addFields(fields, "", file)
	return outline.Outline{"storage": fields}
}

func newStorage(a *app) *cobra.Command {
	return storageSettings(a).addTo(&cobra.Command{
		Use:   "storage",
		Short: "Show and change how long metrics and recordings are kept",
		Long: `Show and change how long the controllers keep metrics and recordings, and whether
they also write metrics to a remote store. The settings are one YAML file:

  retention: 90d
  recordings: 180d
  remote:
    write: http://metrics.example.com:8428/api/v1/write
    query: http://metrics.example.com:8428

With "recordings: audit", a recording lasts as long as its audit records. That
is the default, but a mesh that an earlier version has founded keeps recordings
for 30 days until an admin first sets this line.

With "primary: true" below remote, VictoriaMetrics or Mimir holds the series
and evaluates queries, and the controllers keep only what alert rules read.

Only the controllers can read passwords and tokens in it; show hides them.`,
		Example: "  warren storage show\n  warren storage apply storage.yaml",
	})
}
