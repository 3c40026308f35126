//! Results that come in batches.

use super::{Client, WireError};
use bson::{Document, RawDocument, RawDocumentBuf, doc};

/// An open result. It belongs to the client that opened it.
#[derive(Debug)]
pub struct Cursor {
    database: String,
    collection: String,
    /// Zero once the server has sent everything.
    id: i64,
    first: Option<Batch>,
}

/// One reply of a cursor, of at most 16 MiB. It may have no documents although more follow.
#[derive(Debug)]
pub struct Batch {
    reply: RawDocumentBuf,
    field: &'static str,
}

impl Batch {
    /// Its documents, unchanged.
    pub fn documents(&self) -> Result<Vec<&RawDocument>, WireError> {
        let mut documents = Vec::new();
        for item in self.reply.get_document("cursor")?.get_array(self.field)? {
            let document = item?.as_document();
            documents.push(document.ok_or_else(|| WireError::Unreadable("a result is no document".to_owned()))?);
        }
        Ok(documents)
    }
}

impl Client {
    /// Runs a command that returns a cursor, such as `find`, `aggregate` or `listCollections`.
    pub async fn cursor(&mut self, database: &str, command: Document) -> Result<Cursor, WireError> {
        let reply = self.run_raw(database, command).await?;
        let cursor = reply.get_document("cursor")?;
        let id = cursor.get_i64("id")?;
        let Some((database, collection)) = cursor.get_str("ns")?.split_once('.') else {
            return Err(WireError::Unreadable("a cursor names no collection".to_owned()));
        };
        let database = database.to_owned();
        let collection = collection.to_owned();
        Ok(Cursor { database, collection, id, first: Some(Batch { reply, field: "firstBatch" }) })
    }

    /// Every document of such a command, for results that are known to be small.
    pub async fn all(&mut self, database: &str, command: Document) -> Result<Vec<Document>, WireError> {
        let mut all = Vec::new();
        for document in self.all_raw(database, command).await? {
            all.push(Document::try_from(document)?);
        }
        Ok(all)
    }

    /// [`Self::all`] without parsing, so that users' validators, filters and pipelines keep every byte.
    pub(crate) async fn all_raw(
        &mut self,
        database: &str,
        command: Document,
    ) -> Result<Vec<RawDocumentBuf>, WireError> {
        let mut cursor = self.cursor(database, command).await?;
        let mut all = Vec::new();
        while let Some(batch) = cursor.next(self).await? {
            for document in batch.documents()? {
                all.push(document.to_owned());
            }
        }
        Ok(all)
    }
}

impl Cursor {
    /// The next batch. `None` at the end.
    pub async fn next(&mut self, client: &mut Client) -> Result<Option<Batch>, WireError> {
        self.next_with(client, Document::new()).await
    }

    /// [`Self::next`] with further fields for `getMore`, such as `batchSize` or `maxTimeMS`.
    pub async fn next_with(&mut self, client: &mut Client, options: Document) -> Result<Option<Batch>, WireError> {
        if self.first.is_some() || self.id == 0 {
            return Ok(self.first.take());
        }
        let mut command = doc! { "getMore": self.id, "collection": self.collection.as_str() };
        command.extend(options);
        let reply = client.run_raw(&self.database, command).await?;
        self.id = reply.get_document("cursor")?.get_i64("id")?;
        Ok(Some(Batch { reply, field: "nextBatch" }))
    }

    /// Frees a cursor that was not read to its end. The server would keep it for ten minutes.
    pub async fn close(self, client: &mut Client) -> Result<(), WireError> {
        if self.id != 0 {
            client.run(&self.database, doc! { "killCursors": self.collection.as_str(), "cursors": [self.id] }).await?;
        }
        Ok(())
    }
}
