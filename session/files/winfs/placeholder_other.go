//go:build !windows

package winfs

// DisguisePlaceholders does nothing here. On Windows it makes cloud placeholders look like files.
func DisguisePlaceholders() {}
