package main

// removing looks something up by a dry run of remove, which describes it. Unless dry, it then
// asks and removes it. asJSON is called afterwards, for --json.
func (a *app) removing(dry bool, remove func(dry bool) (what string, err error), asJSON func() any) error {
	did := "Would remove"
	what, err := remove(true)
	if err == nil && !dry {
		if err = a.confirm("Remove " + what + "?"); err == nil {
			did = "Removed"
			_, err = remove(false)
		}
	}
	switch {
	case err != nil:
		return err
	case a.json:
		return a.printJSON(asJSON())
	}
	a.say("%s %s.", did, what)
	return nil
}
