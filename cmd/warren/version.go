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

func versionOf() map[string]string {
	return map[string]string{"version": version, "go": runtime.Version(), "os": runtime.GOOS, "arch": runtime.GOARCH}
}
