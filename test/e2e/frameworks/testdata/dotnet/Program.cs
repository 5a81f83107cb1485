// With the argument compare, this loads each set. Otherwise it is the application of the manual's recipe.
if (args is not ["compare"])
{
    var builder = Host.CreateApplicationBuilder(args);
    Console.WriteLine($"started with {builder.Configuration["Greeting"]} and {builder.Configuration["Db:Pool"]}");
    builder.Build().Run();
    return;
}
foreach (var set in File.ReadLines("index").Select(line => line.Split('|')))
{
    var verdict = "invalid";
    try
    {
        var want = Load(set[0] + "/sources", set[4..]);
        verdict = "differs";
        var got = Load(set[0] + "/merged", set[3..4]);
        Console.WriteLine(got.SetEquals(want) ? $"equal\t{want.Count} settings"
            : $"differs\t{string.Join(' ', got.Except(want))}, not {string.Join(' ', want.Except(got))}".ReplaceLineEndings(" "));
    }
    catch (Exception e)
    {
        Console.WriteLine($"{verdict}\t{e.GetBaseException().Message.ReplaceLineEndings(" ")}");
    }
}

static HashSet<string> Load(string dir, string[] files)
{
    var builder = new ConfigurationBuilder();
    var variables = new List<string>();
    foreach (var name in files.Select(name => Path.GetFullPath(Path.Combine(dir, name))))
    {
        if (name.EndsWith(".json"))
        {
            builder.AddJsonFile(name);
            continue;
        }
        foreach (var pair in File.ReadLines(name).Select(line => line.Split('=', 2)))
        {
            variables.Add("SET_" + pair[0]);
            Environment.SetEnvironmentVariable("SET_" + pair[0], pair[1]);
        }
        builder.AddEnvironmentVariables("SET_");
    }
    try
    {
        var config = builder.Build();
        // A section with children has no value of its own, and the binder reads True and true alike.
        return config.AsEnumerable()
            .Where(p => p.Value != null && (p.Value != "" || !config.GetSection(p.Key).GetChildren().Any()))
            .Select(p => $"{p.Key.ToLowerInvariant()}={(bool.TryParse(p.Value, out var flag) ? flag.ToString() : p.Value)}").ToHashSet();
    }
    finally
    {
        variables.ForEach(name => Environment.SetEnvironmentVariable(name, null));
    }
}
