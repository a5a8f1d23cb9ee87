package patch

import (
	"context"
	"fmt"
	"slices"

	"warren/fleet/inventory"
)

// removeOldKernels removes the kernels that apt marks as removable, if the request asks for that.
// dnf and zypper limit the number of kernels themselves, and apk and pacman keep only one.
func (r *run) removeOldKernels(ctx context.Context) error {
	a, isApt := r.manager.(apt)
	if !r.request.removeOldKernels || !isApt {
		return nil
	}

	unneeded, err := r.software.Unneeded(ctx)
	if err != nil {
		return fmt.Errorf("find the old kernels: %w", err)
	}

	// If one package of a kernel is held, all packages of that kernel stay.
	var heldVersions []string
	for _, name := range unneeded {
		if r.request.isHeld(name) {
			heldVersions = append(heldVersions, inventory.KernelVersion(name))
		}
	}
	oldKernels := slices.DeleteFunc(slices.Clone(unneeded), func(name string) bool {
		version := inventory.KernelVersion(name)
		return version == "" || slices.Contains(heldVersions, version)
	})
	if len(oldKernels) == 0 {
		return nil
	}

	err = a.runIfAccepted(ctx, aptGet("remove"), oldKernels, func(installs, removes []packageSpec) error {
		others := slices.DeleteFunc(packageNames(removes), func(name string) bool { return slices.Contains(unneeded, name) && !r.request.isHeld(name) })
		if others = append(others, packageNames(installs)...); len(others) > 0 {
			return fmt.Errorf("that would also change %s: remove them with warren software remove", shortList(others))
		}
		return r.checkRemovable(removes)
	})
	if err != nil {
		return fmt.Errorf("remove the old kernels: %w", err)
	}
	return nil
}
