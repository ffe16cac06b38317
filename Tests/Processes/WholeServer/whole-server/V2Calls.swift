// V2Calls.swift: a client for the v2 API, which uses HTTP forms and JSON.
//
// Each call goes to a random member, on a connection of its own, and may fail. Those that succeed must agree:
//
//     create a node       It has a name that no other client uses, and sometimes a TTL.
//     read, with quorum   returns its value, on any member
//     compare and swap    succeeds, because that value is still there
//     wait                for the index of either write, returns that write
//     delete              Afterwards, a read with quorum finds nothing.
//
// READ NEXT  Operator.swift

import Bytes
import JSON
import SimulatedKernel
import Simulator

struct V2Client {
    let run: Run

    private struct Reply {
        let status: Int
        let node: JSONValue?
        var value: String? { node?["value"]?.string }
        var index: Int { node?["modifiedIndex"]?.integer() ?? 0 }
    }

    /// Takes a new node through the steps above, and stops if a write's outcome is unknown. One node in five is just
    /// left to expire.
    func useNode() {
        let path = "/v2/keys/dir\(roll(0...2))/node\(run.newNumber())"
        if chance(200) {
            call("PUT", path + "?value=brief&ttl=1")
            return
        }
        guard let created = call("PUT", path + "?value=first&prevExist=false") else { return }
        require(created.status == 201, "creating \(path) has the status \(created.status)")
        expect("first", from: call("GET", path + "?quorum=true"), "a read of \(path)")
        if chance(500) { expectEvent(created, of: path) }
        guard let swapped = call("PUT", path + "?value=second&prevValue=first") else { return }
        expect("second", from: swapped, "a swap of \(path)")
        if chance(500) { expectEvent(swapped, of: path) }
        guard let deleted = call("DELETE", path) else { return }
        require(deleted.status == 200, "deleting \(path) has the status \(deleted.status)")
        expect(nil, from: call("GET", path + "?quorum=true"), "a read of the deleted \(path)")
    }

    /// Checks that waiting for a write's index returns that write.
    private func expectEvent(_ write: Reply, of path: String) {
        // The status 400 means that the history of this member begins later.
        guard let event = call("GET", path + "?wait=true&waitIndex=\(write.index)"), event.status != 400 else { return }
        if event.value != write.value || event.index != write.index {
            fail(.watchersMissNothing, "a wait for index \(write.index) of \(path) has returned \(event.index)")
        }
        run.count("v2 events")
    }

    /// Checks a reply's value, where nil means that the node must not exist. Ignores a call that got no reply.
    private func expect(_ value: String?, from reply: Reply?, _ what: String) {
        guard let reply, reply.value != value || reply.status != (value == nil ? 404 : 200) else { return }
        fail(.readsAreCorrect, "\(what) has returned \(reply.value ?? "nothing"), with the status \(reply.status)")
    }

    /// Nil if the call has failed, or if a shutdown has ended it without a result.
    @discardableResult
    private func call(_ method: String, _ path: String) -> Reply? {
        guard let connection = RawClient(run: run, server: pick(run.servers)).dial() else { return nil }
        defer { connection.close() }
        // With HTTP/1.0, the body has no chunks, and ends with the connection.
        connection.send(ByteSlice(utf8: "\(method) \(path) HTTP/1.0\r\n\r\n"), until: kernel.now + 600 * second)
        let lines = connection.receiveAll().lossyText.split(separator: "\r\n")

        // Only accept a definite result: no server error, and a complete JSON body with an action or an error code.
        guard let status = lines.first.flatMap({ Int($0.dropFirst("HTTP/1.1 ".count).prefix(3)) }), status < 500,
            let body = try? JSONValue(parsing: String(lines.last!)),
            body["action"] ?? body["errorCode"] != nil
        else { return nil }
        run.count("/v2/keys \(method)")
        return Reply(status: status, node: body["node"])
    }
}
