using Microsoft.AspNetCore.Http;

namespace Bft.Gateway;

/// <summary>The routes with which an operator lists and removes connections, sessions and cursors.</summary>
internal sealed class ClientRoutes(ClientList clients)
{
    public Task ListAsync(HttpContext http, User user)
    {
        RequireOperator(user);
        http.Request.Allow("prefix", "after");
        ClientRow[] page = clients.Page(http.Request.Text("prefix") ?? "", http.Request.Text("after") ?? "");
        return http.AnswerAsync(new ClientsAnswer(page, page.Length == ClientList.PageLength ? page[^1].Id : null), AnswerJson.Default.ClientsAnswer);
    }

    /// <summary>The id is a parameter, because a path would resolve a client identifier such as "..".</summary>
    public async Task RemoveAsync(HttpContext http, User user)
    {
        RequireOperator(user);
        http.Request.Allow("id");
        string id = http.Request.Text("id") ?? throw new Problem(400, "The parameter 'id' is missing. GET /clients lists the ids.");
        http.Response.StatusCode = await clients.RemoveAsync(id)
            ? StatusCodes.Status204NoContent
            : throw new Problem(404, $"There is no client '{id}'. GET /clients lists the ids.");
    }

    private static void RequireOperator(User user)
    {
        if (!user.IsOperator)
        {
            throw new Problem(403, "Only a user with 'operator: true' in the users file may list or remove clients.");
        }
    }
}
