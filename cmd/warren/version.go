package main

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"warren/internal/small"
	"warren/node/view"
)

// version is set by the linker.
var version = "dev"

func newVersion(a *app) *cobra.Command {
	var format bool
	cmd := &cobra.Command{
		Use:     "version",
		Short:   "Print the version",
		Example: "  warren version --json",
		Args:    noArgs,
		RunE: func(*cobra.Command, []string) error {
			if format {
				_, err := fmt.Fprintln(a.out, view.Format)
				return err
			}
			if a.json {
				// JSON of version.
				return a.printJSON(versionOf())
			}
			build := runtime.GOOS + "/" + runtime.GOARCH
			if small.Build() {
				build += ", small package"
			}
			_, err := fmt.Fprintf(a.out, "warren %s (%s, %s)\n", version, runtime.Version(), build)
			return err
		},
	}
	cmd.Flags().BoolVar(&format, "format", false, "print only the number of the newest format of a mesh that this version reads")
	return cmd
}

type buildJSON struct {
	Version string `json:"version"`
	Go      string `json:"go"`
	OS      string `json:"os"`
	Arch    string `json:"arch"`
}

func versionOf() buildJSON {
	return buildJSON{Version: version, Go: runtime.Version(), OS: runtime.GOOS, Arch: runtime.GOARCH}
}
