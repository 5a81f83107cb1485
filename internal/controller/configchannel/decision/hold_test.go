package decision

import "testing"

func TestHoldEndsAfterARevert(t *testing.T) {
	runScenarios(t, map[string]string{
		"b wait withdraw pass restore wait a":               "Synced, stable a, starts [a b a!]",
		"b wait restore wait a":                             "Synced, stable a, starts [a b a!]",
		"b wait complete pass undo pass restore wait a":     "Synced, stable a, starts [a b a!]",
		"backup b wait complete pass c wait restore wait b": "Synced, stable b, starts [a b c b!]",
		"b wait complete pass c wait restore wait a":        "StableLost, stable , starts [a b c]",
		"b wait withdraw pass restore wait pause a":         "StableLost, stable , starts [a b]",
		"guard b wait withdraw pass restore wait a":         "StableLost, stable , starts [a b]",
	})
}
