"""Prints a key, a listing and a history through the generated Python client."""
import sys

from openapi_client import ApiClient, Configuration, HistoryApi, KeysApi, SettingsApi


def main(url: str) -> None:
    client = ApiClient(Configuration(host=url))
    entry = KeysApi(client).get_key("pay", "db/url")
    print("key", entry.revision, entry.text)
    for listed in KeysApi(client).get_keys("pay", revision=entry.revision).entries:
        print("listed", listed.revision, listed.key)
    for version in HistoryApi(client).get_history("pay", "db/url").entries:
        print("version", version.actual_instance.revision, version.actual_instance.text)
    print("age", SettingsApi(client).get_settings().history_age_millis)


main(sys.argv[1])
