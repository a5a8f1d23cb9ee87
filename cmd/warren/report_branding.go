package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/client"
	"warren/node/fault"
)

// maxLogo is the controllers' limit, in bytes.
const maxLogo = 200 << 10

type brandingJSON struct {
	Name      string `json:"name"`
	LogoType  string `json:"logo_type"`
	LogoBytes int    `json:"logo_bytes"`
}

func newReportBranding(a *app) *cobra.Command {
	var name, logo string
	cmd := &cobra.Command{
		Use:   "branding",
		Short: "Show or set the name and the logo on summaries",
		Long: `Show or set the service provider's name and logo, which head every summary. The
logo is a PNG, JPEG or SVG file of at most 200 KiB. What is not given stays as it
is, and an empty value removes it. Without a name, summaries bear the mesh's.
Only admins can set them.`,
		Example: `  warren report branding --name "Nordlicht IT" --logo logo.png
  warren report branding --logo ""`,
		Args: noArgs,
	}
	f := cmd.Flags()
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
		b, err := c.Reports.GetBranding(ctx, &fleetv1.GetBrandingRequest{})
		if err != nil {
			return err
		}
		if f.Changed("name") {
			b.Name = name
		}
		if f.Changed("logo") {
			if b.Logo, err = readLogo(logo); err != nil {
				return err
			}
		}
		if f.Changed("name") || f.Changed("logo") {
			if b, err = c.Reports.PutBranding(ctx, b); err != nil {
				return err
			}
		}
		if a.json {
			// JSON of report branding.
			return a.printJSON(brandingJSON{Name: b.GetName(), LogoType: b.GetLogoType(), LogoBytes: len(b.GetLogo())})
		}
		shown := "none"
		if len(b.GetLogo()) > 0 {
			shown = fmt.Sprintf("%s, %d bytes", b.GetLogoType(), len(b.GetLogo()))
		}
		return a.table([]string{"NAME", "LOGO"}, [][]string{{cmp.Or(b.GetName(), "(the mesh's)"), shown}})
	})
	f.StringVar(&name, "name", "", "the provider's name")
	f.StringVar(&logo, "logo", "", "PNG, JPEG or SVG file")
	return cmd
}

func readLogo(file string) ([]byte, error) {
	if file == "" {
		return nil, nil
	}
	f, err := os.Open(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fault.New(fault.NotFound, "there is no file %s", file).Try("another file")
	}
	var logo []byte
	if err == nil {
		defer f.Close()
		logo, err = io.ReadAll(io.LimitReader(f, maxLogo+1))
	}
	switch {
	case err != nil:
		return nil, fault.New(fault.Invalid, "cannot read the logo: %w", err).Try("another file")
	case len(logo) == 0:
		return nil, fault.New(fault.Invalid, "the logo %s is empty", file).Try("a PNG, JPEG or SVG file")
	case len(logo) > maxLogo:
		return nil, fault.New(fault.Invalid, "the logo %s is too large: it may have at most %d KiB", file, maxLogo>>10).Try("a smaller image; 600 pixels are wide enough")
	}
	return logo, nil
}
