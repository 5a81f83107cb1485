// This program prints a key, a listing and a history through the generated Go client.
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"os"

	openapi "github.com/GIT_USER_ID/GIT_REPO_ID"
)

func must[T any](result T, _ *http.Response, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

func main() {
	ctx := context.Background()
	configuration := openapi.NewConfiguration()
	configuration.Servers[0].URL = os.Args[1]
	client := openapi.NewAPIClient(configuration)
	entry := must(client.KeysAPI.GetKey(ctx, "pay", "db/url").Execute())
	fmt.Println("key", entry.Revision, entry.GetText())
	for _, listed := range must(client.KeysAPI.GetKeys(ctx, "pay").Revision(entry.Revision).Execute()).Entries {
		fmt.Println("listed", listed.Revision, listed.Key)
	}
	for _, version := range must(client.HistoryAPI.GetHistory(ctx, "pay", "db/url").Execute()).Entries {
		fmt.Println("version", version.HistoricEntryOneOf.Revision, version.HistoricEntryOneOf.GetText())
	}
	fmt.Println("age", must(client.SettingsAPI.GetSettings(ctx).Execute()).HistoryAgeMillis)
}
