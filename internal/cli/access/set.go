package access

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
)

type setOptions struct {
	namespace, file    string
	dryRun, yes, force bool
}

func setCommand(env *command.Env) *cobra.Command {
	var opts setOptions
	cmd := &cobra.Command{
		Use:   "set [NAMESPACE] FILE",
		Short: "Replace an access document",
		Long: `Replace an access document with a JSON or YAML file, or - for standard input. The fields
mode, minimumMode, sensitive, tokens and revocations keep their values if the file omits them.

An old file can undo later changes, so the command lists what changes. Without --force, it
refuses a file that adds a token, swaps one for an older one, drops a revocation, or
takes the store's access permission from all who have it. So omit the fields tokens and
revocations from files that you keep.

` + accessExample,
		Example: "  conclave access set pay pay.yaml",
		Args:    accessArgs,
		RunE:    withOptionalNamespace(command.RunE(env, runSet, &opts, &opts.namespace, &opts.file)),
	}
	cmd.Flags().BoolVar(&opts.dryRun, "dry-run", false, "check the document without storing it")
	cmd.Flags().BoolVar(&opts.force, "force", false, "allow adding or swapping a token, dropping a revocation or removing all admins")
	cmd.Flags().BoolVar(&opts.yes, "yes", false, "on a terminal, don't ask before enforcing access in the whole store")
	return cmd
}

func runSet(ctx context.Context, env *command.Env, opts *setOptions) error {
	file, err := readAccess(env, opts.namespace, opts.file)
	if err != nil {
		return err
	}
	d := file.Document
	if d.Tokens != nil || d.Revocations != nil {
		env.Warnf("the file replaces the tokens or revocations; omit those fields to keep the current ones")
	}
	if opts.namespace == "" && len(d.Rules) > 0 {
		env.Warnf("without NAMESPACE, the rules apply to every namespace")
	}
	if opts.namespace == "" && !opts.yes && !opts.dryRun {
		err = confirmStoreMode(env, d, opts.file)
		if err != nil {
			return err
		}
	}
	return env.Write(ctx, func(w command.Conn) (uint64, error) {
		for { // The command's timeout limits the attempts.
			revision, err := replaceDocument(env, w, file, opts)
			if !errors.Is(err, client.ErrChanged) {
				return revision, err
			}
			time.Sleep(rand.N(conflictBackoffMax))
		}
	})
}

// replaceDocument compares a file with the stored document, and writes it. It returns client.ErrChanged if another
// client changes the document in between.
func replaceDocument(env *command.Env, w command.Conn, file *accessFile, opts *setOptions) (uint64, error) {
	state, err := w.Access(w.Ctx, opts.namespace, client.ReadOptions{})
	if err != nil {
		return 0, err
	}
	if err := file.checkBlankLists(&state.Document); err != nil {
		return 0, err
	}
	d := withoutOutdatedMark(*file.Document, &state.Document)
	c := change{env: env, before: state.Document, after: *d.Inherit(&state.Document), now: state.Time, dryRun: opts.dryRun}
	if opts.namespace == "" && !opts.force {
		err = c.checkHarm()
		if err != nil {
			return 0, err
		}
	}
	if opts.namespace != "" && c.before.Mode == "" && d.Mode != "" {
		// The namespace has had the store's mode so far, which the file may lower.
		me, err := w.WhoAmI(w.Ctx, opts.namespace)
		if err != nil {
			return 0, err
		}
		c.before.Mode = me.Mode
	}
	options := state.Unchanged()
	options.DryRun = opts.dryRun
	revision, err := w.PutAccess(w.Ctx, opts.namespace, d, options)
	if err != nil {
		return revision, err
	}
	if opts.namespace == "" {
		warnOfStoreMode(env, state, d)
	}
	c.warnOfLosses()
	if state.Revision != 0 || opts.dryRun { // A first document undoes nothing.
		c.noteGrants()
	}
	warnOfUnknownNames(env, w, opts.namespace, d)
	return revision, nil
}

// withoutOutdatedMark returns a file's document without a mark of declared rules that the store no longer has. An old
// output of access get includes such a mark, and the operator would remove the rules that the user has just set.
func withoutOutdatedMark(d access.Document, stored *access.Document) *access.Document {
	d.Rules = slices.DeleteFunc(slices.Clone(d.Rules), func(rule access.Rule) bool {
		isSame := func(other access.Rule) bool { return isSameRule(rule, other) }
		return rule.IsMark() && !slices.ContainsFunc(stored.Rules, isSame)
	})
	return &d
}

// checkBlankLists refuses a blank list that would keep the stored entries. Its author has either deleted the last entry
// or meant to omit the field. Emptying the list would delete every token after the second mistake.
func (f *accessFile) checkBlankLists(stored *access.Document) error {
	for _, list := range []struct {
		name    string
		text    []byte
		entries int
	}{
		{"tokens", f.lists.Tokens, len(stored.Tokens)},
		{"revocations", f.lists.Revocations, len(stored.Revocations)},
		{"sensitive", f.lists.Sensitive, len(stored.Sensitive)},
	} {
		if string(list.text) == "null" && list.entries > 0 {
			return fmt.Errorf("nothing was changed, because the field %s is blank; write %[1]s: [] to remove the stored entries (%d), or omit the field to keep them",
				list.name, list.entries)
		}
	}
	return nil
}

// checkHarm returns an error if a change of the store's document looks like an outdated file, or like a namespace's
// file.
func (c *change) checkHarm() error {
	var harms []string
	// Documents have no history, so a token that the store lacks may have been deleted after a leak.
	for _, added := range without(validTokens(&c.after, c.now), c.before.Tokens, isSameToken) {
		harms = append(harms, fmt.Sprintf(
			"adds token:%s with ID %s, which may have been deleted (omit the field tokens to keep the current ones)",
			added.Name, added.ID()))
	}
	for _, removed := range c.removedTokens() {
		for _, other := range c.after.Tokens {
			// A rotation removes the older token, so removing the newer one undoes the rotation.
			if other.Name == removed.Name && other.Issued.Before(removed.Issued) {
				harms = append(harms, fmt.Sprintf(
					"swaps the valid token:%s with ID %s for ID %s (omit the field tokens to keep it)",
					removed.Name, removed.ID(), other.ID()))
				break
			}
		}
	}
	for _, r := range c.droppedRevocations() {
		harms = append(harms, fmt.Sprintf("drops the revocation %s (omit the field revocations to keep it)", asJSON(r)))
	}
	// Check whether any subject that has the access permission keeps it. Checking only that some rule grants the
	// permission would accept a namespace's file, which may grant it to that namespace's team.
	admins := subjectsWithAccess(&c.before)
	removedAdmins := without(admins, subjectsWithAccess(&c.after), isSameText)
	if len(admins) > 0 && len(removedAdmins) == len(admins) {
		harms = append(harms, "takes the store's access permission from all who have it (pass NAMESPACE if the file is for one namespace)")
	}
	if len(harms) == 0 {
		return nil
	}
	return fmt.Errorf("nothing was changed, because the file %s; if you mean that, add --force",
		strings.Join(harms, ", and "))
}

func subjectsWithAccess(d *access.Document) (subjects []string) {
	for _, rule := range d.Rules {
		if slices.Contains(rule.May, access.Access) {
			subjects = append(subjects, rule.Who...)
		}
	}
	return subjects
}
