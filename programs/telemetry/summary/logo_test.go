package summary

import (
	"bytes"
	"errors"
	"fmt"
	"image"
	"image/jpeg"
	"image/png"
	"strings"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
)

func TestALogoIsAnImageOfModestSize(t *testing.T) {
	var small, photo, wide bytes.Buffer
	square := image.NewGray(image.Rect(0, 0, 8, 8))
	if err := errors.Join(png.Encode(&small, square), jpeg.Encode(&photo, square, nil), png.Encode(&wide, image.NewGray(image.Rect(0, 0, 5000, 1)))); err != nil {
		t.Fatal(err)
	}
	for logo, want := range map[string]string{
		small.String():                  "image/png",
		photo.String():                  "image/jpeg",
		"\ufeff" + sampleLogo:           "image/svg+xml",
		wide.String():                   "it has 5000 by 1 pixels",
		small.String()[:small.Len()-20]: "damaged image",
		sampleLogo[:100]:                "damaged SVG",
		"<svg/>":                        "lacks xmlns",
		"<html><svg/></html>":           "not a PNG, JPEG or SVG",
		"GIF89a\x01\x00":                "not a PNG, JPEG or SVG",
		small.String() + strings.Repeat(" ", maxLogoBytes): "at most 200 KiB",
	} {
		b, err := Service{}.CheckBranding(t.Context(), &fleetv1.Branding{Logo: []byte(logo)})
		contains(t, fmt.Sprint(b.GetLogoType(), err), want)
	}
	_, err := Service{}.CheckBranding(t.Context(), &fleetv1.Branding{Name: "two\nlines"})
	contains(t, fmt.Sprint(err), "one line")
}

func FuzzLogoType(f *testing.F) {
	f.Fuzz(func(t *testing.T, logo []byte) {
		if kind, err := detectLogoType(logo); err == nil && len(logo) > 0 && !strings.HasPrefix(kind, "image/") {
			t.Errorf("it is taken for %q", kind)
		}
	})
}
