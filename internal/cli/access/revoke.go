package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/access"
)

// uidPattern matches the UID of a pod. A static pod's UID has no dashes.
var uidPattern = regexp.MustCompile(`^[-0-9a-f]{32,36}$`)

type revokeOptions struct {
	access.Revocation
	who string
}

func revokeCommand(env *command.Env) *cobra.Command {
	var opts revokeOptions
	cmd := &cobra.Command{
		Use:   "revoke [WHO]",
		Short: "Invalidate the credentials of an identity or a pod",
		Long: `Invalidate all credentials that were issued to WHO until now, by the cluster's clock.
Later ones are valid, so restart the pods that should keep their access. --pod-uid
invalidates all tokens of one pod instead, including future ones.

Only mode enforced refuses requests. To undo a revocation, use "conclave access edit".`,
		Example: `  conclave access revoke serviceaccount:shop/checkout
  conclave access revoke --pod-uid "$(kubectl get pod checkout-0 -o jsonpath='{.metadata.uid}')"`,
		Args: accessArgs,
		RunE: command.RunE(env, runRevoke, &opts, &opts.who),
	}
	cmd.Flags().StringVar(&opts.PodUID, "pod-uid", "", "UID of the pod, as in the audit log")
	return cmd
}

func runRevoke(ctx context.Context, env *command.Env, opts *revokeOptions) error {
	opts.Who = command.Trim(opts.who)
	if err := cmp.Or(command.RefuseEmpty(env.GivenFlags("pod-uid")), checkRevocation(opts.Revocation)); err != nil {
		return err
	}
	return env.Write(ctx, func(w command.Conn) (uint64, error) {
		revision, err := updateAccess(w.Ctx, w.Client, "", func(d *access.Document, now time.Time) error {
			name, isToken := strings.CutPrefix(opts.Who, "token:")
			if isToken && !slices.ContainsFunc(d.Tokens, func(t access.Token) bool { return t.Name == name }) {
				return noSuchToken(env, name)
			}
			addRevocation(d, opts.Revocation, now)
			return nil
		})
		if err == nil && opts.PodUID == "" {
			// The revocation reaches one second ahead. Wait for it, so that a credential issued after this
			// command is valid.
			time.Sleep(time.Second)
		}
		return revision, err
	})
}

func checkRevocation(r access.Revocation) error {
	switch {
	case r.PodUID != "" && !uidPattern.MatchString(r.PodUID):
		return fmt.Errorf("--pod-uid %.80q: expected the pod's metadata.uid, not its name", r.PodUID)
	case r.Who == "" && r.PodUID == "":
		return errors.New("pass WHO, such as serviceaccount:shop/checkout, or --pod-uid")
	case r.Who == access.Admin:
		return errors.New("admin can't be revoked; replace the admin token in its Secret or file")
	case r.Who == "":
		return nil
	}
	return access.CheckSubject(r.Who)
}

// addRevocation adds r, and drops the revocations that it covers. Unless r names a pod, it covers the
// credentials issued up to now, which is the node's time.
func addRevocation(d *access.Document, r access.Revocation, now time.Time) {
	if r.PodUID == "" {
		for _, t := range d.Tokens {
			if "token:"+t.Name == r.Who && t.Issued.After(now) { // issued by a member whose clock is ahead
				now = t.Issued
			}
		}
		r.IssuedBefore = now.Add(time.Second) // Issue times have a resolution of one second.
	}
	isCovered := func(old access.Revocation) bool {
		return old.Who == r.Who && old.PodUID == r.PodUID && !old.IssuedBefore.After(r.IssuedBefore)
	}
	d.Revocations = slices.DeleteFunc(d.Revocations, isCovered)
	d.Revocations = append(d.Revocations, r)
}
