package argocd

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	lua "github.com/yuin/gopher-lua"
	"sigs.k8s.io/yaml"
)

// Health returns the health of an object of a kind, such as Degraded. root is the path of the repository.
func Health(t testing.TB, root, kind string, object any) string {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(filepath.Join(root, "config/argocd/health.yaml"))
	must(err)
	var patch struct {
		Data map[string]string `json:"data"`
	}
	must(yaml.UnmarshalStrict(text, &patch))
	text, err = json.Marshal(object)
	must(err)
	var decoded any
	must(json.Unmarshal(text, &decoded))
	state := lua.NewState(lua.Options{SkipOpenLibs: true})
	defer state.Close()
	lua.OpenBase(state)
	state.SetGlobal("obj", luaValue(state, decoded))
	must(state.DoString(patch.Data["resource.customizations.health.conclave.dev_"+kind]))
	return state.GetField(state.Get(-1), "status").String()
}

func luaValue(state *lua.LState, value any) lua.LValue {
	table := state.NewTable()
	switch value := value.(type) {
	case string:
		return lua.LString(value)
	case float64:
		return lua.LNumber(value)
	case bool:
		return lua.LBool(value)
	case []any:
		for _, item := range value {
			table.Append(luaValue(state, item))
		}
	case map[string]any:
		for key, item := range value {
			table.RawSetString(key, luaValue(state, item))
		}
	default:
		return lua.LNil
	}
	return table
}
